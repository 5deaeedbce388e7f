import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberReading } from '../../../../../src/engine/model/reading.ts';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { copyOf, readCase } from '../../../../helpers/read-cases.ts';

function membersOf({ report }: MemberReading): unknown {
  return report.confState?.members.map(({ role, addresses }) => `${role} ${addresses.join()}`).sort();
}

/** Reads the member as a cluster of 3.6 would have it: of what is looked at here, only the version in the db tells the two apart. */
function readAs36(directory: string): MemberReading {
  const copy = copyOf(directory);
  try {
    const db = path.join(copy, 'member/snap/db');
    const bytes = fs.readFileSync(db);
    const key = 'clusterVersion3.5.0';
    for (let at = bytes.indexOf(key); at >= 0; at = bytes.indexOf(key, at + 1)) bytes.write('clusterVersion3.6.0', at);
    fs.writeFileSync(db, bytes);
    return etcdReader.read(copy, {});
  } finally {
    fs.rmSync(path.dirname(copy), { recursive: true, force: true });
  }
}

// As `etcdctl member list` has them on the servers that wrote the data.
const MEMBERS = {
  'refused-changes m1': [21003, 21005, 21007, 21043].map((port) => `voter http://127.0.0.1:${port}`),
  'second-learner m5': [21023, 21025, 21027, 21029, 21031].map((port) => `voter http://127.0.0.1:${port}`),
  'updated-learner m4': [
    'learner http://127.0.0.1:21009',
    ...[21003, 21005, 21007].map((port) => `voter http://127.0.0.1:${port}`),
  ],
};

describe('etcd membership, as the release that wrote the data applied it', () => {
  for (const [name, members] of Object.entries(MEMBERS)) {
    const directory = (): string => readCase(...(name.split(' ') as [string, string]));
    it(name, () => assert.deepEqual(membersOf(etcdReader.read(directory(), {})), members));

    it(`${name}, in a cluster of 3.6`, () => {
      const reading = readAs36(directory());
      assert.deepEqual([reading.report.software?.version, membersOf(reading)], ['3.6', members]);
      assert.deepEqual(
        reading.findings.filter(({ severity }) => severity === 'error'),
        [],
      );
    });
  }
});
