import { decodeKey, splitKey, UsageCounter } from '../../../disk/snapshots/usage.ts';
import type { BoltFile } from '../../../formats/bbolt/file.ts';
import type { UsageRow } from '../../../model/snapshot-file.ts';
import { userKeyOf } from '../disk/db/key-value.ts';

/** The kind follows the group of a custom resource, which has a dot. Services and their endpoints share a folder. */
const KUBERNETES = /^(\/(?:registry|kubernetes\.io|openshift\.io)\/)((?:[\w-]+\.[\w.-]+\/|services\/)?[a-z]+\/)/;

/** Counts every stored revision of a key, because the history fills a database as the live keys do. */
export class KeyUsage {
  private readonly counter = new UsageCounter();

  readonly add = (bytes: Buffer, from: number, to: number, rowBytes: number): void => {
    const key = decodeKey(bytes, from, to);
    this.counter.add('revisions', KUBERNETES.exec(key)?.slice(1) ?? splitKey(key), rowBytes);
  };

  end(): UsageRow[] {
    return this.counter.end();
  }
}

/** For an intact file that the single pass has given up on. */
export function readKeyUsage(bolt: BoltFile): UsageRow[] {
  const usage = new KeyUsage();
  for (const { key, value } of bolt.bucket('key')?.items() ?? []) {
    const name = userKeyOf(value) ?? Buffer.alloc(0);
    usage.add(name, 0, name.length, key.length + value.length);
  }
  return usage.end();
}
