// Logs that change while they are read through a shell. The shell of this machine stands in for a host.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { RemoteFiles } from '../../src/engine/disk/live-files.ts';
import type { LogTail } from '../../src/engine/disk/replay.ts';
import { boltCounter } from '../../src/engine/formats/bbolt/bytes.ts';
import { HostFiles } from '../../src/engine/sites/data/host-files.ts';
import { openRemoteTail } from '../../src/engine/products/hashicorp/data/tail.ts';
import { encode } from '@msgpack/msgpack';
import { writeBolt } from '../helpers/bbolt-writer.ts';
import { localHost } from '../helpers/local-host.ts';
import { writeRaftWal } from '../helpers/raft-wal-writer.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../helpers/linux-only.ts';
import { type Batch, BatchReader, type Cursor } from '../../src/engine/workflows/repository/shipping/batch.ts';

const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, at) => from + at);
const dataOf = (index: number): Buffer => Buffer.alloc(index % 100 === 7 ? 20_000 : 300, `value ${index} `);

describe('the log of a member on another machine', function () {
  this.timeout(60_000);
  onlyOnLinux(HOST_SCRIPTS);
  let dataDir: string;
  let readBytes: number;
  beforeEach(() => {
    dataDir = temporaryDirectory("raft-inspector-tail $HOME '*-");
    fs.mkdirSync(path.join(dataDir, 'raft/wal'), { recursive: true });
    readBytes = 0;
  });
  afterEach(() => fs.rmSync(dataDir, { recursive: true }));

  /** @param tear Changes the bytes on their way, as a write does that overlaps the read. */
  function open(tear: (bytes: Buffer) => void = () => undefined): LogTail {
    const files = new HostFiles(localHost());
    const pass = (bytes: Buffer): void => {
      readBytes += bytes.length;
      tear(bytes);
    };
    const watched: RemoteFiles = {
      list: (directory) => files.list(directory),
      read: (...request) => files.read(...request).then((parts) => (parts.forEach(pass), parts)),
      sampleEdge: (...request) => files.sampleEdge(...request).then((sample) => (sample.pages.forEach(pass), sample)),
    };
    return openRemoteTail('consul', watched, dataDir);
  }

  function tearOnce(text: string): ((bytes: Buffer) => void) & { isDone?: boolean } {
    const tear: ReturnType<typeof tearOnce> = (bytes) => {
      if (tear.isDone === true || !bytes.includes(text)) return;
      bytes.write('torn', bytes.indexOf(text));
      tear.isDone = true;
    };
    return tear;
  }

  async function read(tail: LogTail, from: number, to: number, field: 'index' | 'term' = 'index'): Promise<number[]> {
    const found: number[] = [];
    for await (const entry of tail.entries(from, to)) {
      assert.ok(dataOf(entry.index).equals(entry.data), `entry ${entry.index} is torn`);
      found.push(entry[field]);
    }
    return found;
  }

  function writeLog(indexes: readonly number[]): void {
    const items = indexes.map(
      (Index) => [boltCounter(Index), Buffer.from(encode({ Index, Term: 2, Type: 0, Data: dataOf(Index) }))] as const,
    );
    writeBolt(path.join(dataDir, 'raft/raft.db'), [
      { name: 'conf', items: [], inline: true },
      { name: 'logs', items, inline: indexes.length === 1 },
    ]);
  }

  const batches = (from: number, to: number, term: number) =>
    range(from, to).map((index) => [{ index, term, data: dataOf(index) }]);

  it('reads a long raft.db in parts, and of its end only a few pages', async () => {
    writeLog(range(1, 20_000));
    assert.deepEqual(await read(open(), 19_990, 20_000), range(19_990, 20_000));
    assert.ok(readBytes < 64_000, `${readBytes} bytes`);
    assert.deepEqual(await read(open(), 5, 30_000), range(5, 20_000));
  });

  for (const count of [40, 80])
    it(`reads a backlog of ${count} large entries from raft.db little more than once`, async () => {
      const Data = Buffer.alloc(200_000);
      const items = range(1, count).map(
        (Index) =>
          [boltCounter(Index), Buffer.from(encode({ Index, Term: Index === count ? 3 : 2, Type: 0, Data }))] as const,
      );
      writeBolt(path.join(dataDir, 'raft/raft.db'), [{ name: 'logs', items }]);
      const rules: any = { needsSnapshot: () => false, isUndecodable: () => false };
      await using reader = new BatchReader({ tail: open(), rules, commit: { term: 3, index: count } });
      let cursor: Cursor = { index: 1, term: 2, digest: null };
      while (cursor.index < count) cursor = ((await reader.read(cursor)) as Batch).tip;
      const times = readBytes / fs.statSync(path.join(dataDir, 'raft/raft.db')).size;
      assert.ok(times < 1.5, `${times} times`);
    });

  it('reads the last leaf again if it was torn, also in its further pages', async () => {
    for (const last of [1, 300, 307]) {
      writeLog(range(1, last));
      const tear = tearOnce(`value ${last} `);
      assert.deepEqual(await read(open(tear), 1, last), range(1, last));
      assert.ok(tear.isDone);
    }
  });

  it('shows where a compacted log begins, and the index that a restore has left out', async () => {
    writeLog([...range(500, 600), ...range(602, 700)]);
    assert.deepEqual(await read(open(), 10, 502), [500, 501, 502]);
    assert.deepEqual(await read(open(), 599, 603), [599, 600, 602, 603]);
  });

  it('stops before a torn batch of raft-wal, and then goes on from there', async () => {
    writeRaftWal(path.join(dataDir, 'raft/wal'), { segments: [{ baseIndex: 1, id: 0, batches: batches(1, 3000, 1) }] });
    const tail = open(tearOnce('value 2990 '));
    assert.deepEqual(await read(tail, 1, 3000), range(1, 2989));
    readBytes = 0;
    assert.deepEqual(await read(tail, 2989, 3000), range(2989, 3000));
    assert.ok(readBytes < 64_000, `${readBytes} bytes`);
  });

  it('leaves out the entries of raft-wal that a new leader has replaced', async () => {
    const segments = [
      { baseIndex: 1, id: 0, batches: batches(1, 5, 1), sealed: true, maxIndex: 3 },
      { baseIndex: 4, id: 1, batches: batches(4, 6, 2) },
    ];
    writeRaftWal(path.join(dataDir, 'raft/wal'), { segments });
    assert.deepEqual(await read(open(), 2, 6, 'term'), [1, 1, 2, 2, 2]);
  });
});
