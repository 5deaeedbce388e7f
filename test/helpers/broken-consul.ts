import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { boltCounter } from '../../src/engine/formats/bbolt/bytes.ts';
import { BoltFile } from '../../src/engine/formats/bbolt/file.ts';
import { FileSource } from '../../src/engine/system/file-source.ts';
import { rewriteBolt } from '../../src/engine/formats/bbolt/write/fresh-file.ts';
import { ROOT } from './cli.ts';

const INPUT = path.join(ROOT, 'fixtures/cases/hashicorp-recover/consul-one-server/input.tar.gz');

/** What one Consul server left behind: 80 keys, 60 of them in the snapshot (fixtures/cases/hashicorp-recover). */
export const CONSUL_ID = '00000000-0000-4000-8000-000000000001';
export const SNAPSHOT_INDEX = 67;

/** Unpacks the server's data directory as `into`, which does not exist yet. */
export function unpackConsul(into: string): string {
  fs.mkdirSync(into, { recursive: true });
  execFileSync('tar', ['--extract', '--gzip', '--file', INPUT, '--directory', into]);
  return into;
}

/** Ways in which such a directory is found after an outage. Each one leaves all other files as they are. */
export const DAMAGE = {
  /** The page that holds the freelist is zeros: a server panics at its first write. */
  freelist(directory: string): void {
    const file = logOf(directory);
    using source = FileSource.open(file);
    const { current, pageSize } = BoltFile.open(source);
    const fd = fs.openSync(file, 'r+');
    fs.writeSync(fd, Buffer.alloc(pageSize), 0, pageSize, (current.freelistPage ?? 0) * pageSize);
    fs.closeSync(fd);
  },
  missing(directory: string): void {
    fs.rmSync(logOf(directory));
  },
  empty(directory: string): void {
    fs.truncateSync(logOf(directory));
  },
  /** The first entries behind the snapshot are gone. */
  gap(directory: string): void {
    const [from, to] = [boltCounter(SNAPSHOT_INDEX + 1), boltCounter(SNAPSHOT_INDEX + 5)];
    const isLeft = (key: Uint8Array): boolean => Buffer.compare(key, from) < 0 || Buffer.compare(key, to) > 0;
    const file = logOf(directory);
    rewriteBolt(file, `${file}.new`, 'raft.db', {
      logs: {
        *edit(items) {
          for (const item of items) if (isLeft(item[0])) yield item;
        },
      },
    });
    fs.renameSync(`${file}.new`, file);
  },
  /** Two newer snapshots whose state is cut off hide the good one: the server looks at two. */
  hiddenSnapshot(directory: string): void {
    const snapshots = path.join(directory, 'raft/snapshots');
    const [good = ''] = fs.readdirSync(snapshots);
    for (const index of [75, 80]) {
      const id = `3-${index}-${1_800_000_000_000 + index}`;
      fs.cpSync(path.join(snapshots, good), path.join(snapshots, id), { recursive: true });
      const meta = path.join(snapshots, id, 'meta.json');
      const stored = JSON.parse(fs.readFileSync(meta, 'utf8')) as Record<string, unknown>;
      fs.writeFileSync(meta, JSON.stringify({ ...stored, ID: id, Index: index, Term: 3 }));
      fs.truncateSync(path.join(snapshots, id, 'state.bin'), 100);
    }
  },
  upperCaseId(directory: string): void {
    fs.writeFileSync(path.join(directory, 'node-id'), CONSUL_ID.toUpperCase());
  },
  noNodeId(directory: string): void {
    fs.rmSync(path.join(directory, 'node-id'));
  },
} as const;

function logOf(directory: string): string {
  return path.join(directory, 'raft/raft.db');
}
