import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { etcdReader } from '../../src/engine/products/etcd/disk/reader.ts';
import { corpusCases, truthOf, unpackMember } from '../helpers/corpus.ts';
import {
  etcdBinaries,
  etcdBinariesMissing,
  type EtcdMinor,
  isUnpackaged,
  unpackagedEtcd,
} from '../helpers/etcd-binaries.ts';
import { FAULTS } from '../helpers/etcd-faults.ts';
import { loneNetworkMissing, startAlone } from '../helpers/etcd-start.ts';
import { copyOf, READ_CASES, readCase } from '../helpers/read-cases.ts';
import { skipSaying, skipWithout } from '../helpers/skip-without.ts';

interface Subject {
  name: string;
  /** Gives a private copy. */
  copy(): string;
}

const SOUND = [
  ['etcd/healthy-34', 'n1'],
  ['etcd/healthy-3530', 'n1'],
  ['etcd/healthy-3614', 'n1'],
  ['etcd/quorum-loss-371', 'n1'],
] as const;

const subjects: Subject[] = [
  ...READ_CASES.map(([name, member]) => ({ name: `${name} ${member}`, copy: () => copyOf(readCase(name, member)) })),
  ...SOUND.flatMap(([name, member]) =>
    Object.entries(FAULTS).map(([what, damage]) => ({
      name: `${name === 'etcd/healthy-34' ? '' : `${name}, `}healthy but for ${what}`,
      copy: () => {
        const directory = copyOf(unpackMember(name, member));
        damage(directory);
        return directory;
      },
    })),
  ),
  ...corpusCases()
    .filter((name) => name.startsWith('etcd/'))
    .flatMap((name) =>
      Object.keys((truthOf(name) as { members?: object }).members ?? {}).map((member) => ({
        name: `${name} ${member}`,
        copy: () => copyOf(unpackMember(name, member)),
      })),
    ),
];

describe('live: etcd comes up where the reader says so, and says what the reader says', function () {
  this.timeout(60_000);
  let directory: string | null = null;

  before(function () {
    const missing = etcdBinariesMissing() ?? loneNetworkMissing();
    if (missing !== null) skipWithout(this, missing);
  });
  afterEach(() => {
    if (directory !== null) fs.rmSync(path.dirname(directory), { recursive: true, force: true });
    directory = null;
  });

  for (const { name, copy } of subjects) {
    it(name, async function () {
      directory = copy();
      const { report, findings } = etcdReader.read(directory, {});
      const { serverStarts, serverSays, software } = report;
      const minor = software?.version ?? '';
      if (!['3.3', '3.4', '3.5', '3.6', '3.7'].includes(minor))
        return skipSaying(this, 'the data does not show which version of etcd starts on it');
      if (fs.existsSync(path.join(directory, 'data')))
        return skipSaying(this, 'its log lies beside the data, which live/etcd-separate-wal covers');
      const newest = isUnpackaged(minor) ? unpackagedEtcd(minor) : null;
      if (newest !== null && 'missing' in newest) return skipSaying(this, newest.missing);
      const { comesUp, output } = await startAlone(etcdBinaries(minor as EtcdMinor), directory);
      const end = output.slice(-1500);
      // Its process stays, and never serves anybody.
      const waits = findings.some(({ rule }) => rule === 'db-ahead-of-log') && isUnpackaged(minor);
      if (waits) assert.ok(!output.includes('ready to serve client requests'), end);
      else if (serverStarts !== null) assert.equal(comesUp, serverStarts, `${JSON.stringify(findings)}\n${end}`);
      if (serverStarts !== false) return;
      const told = findings.filter(
        ({ severity, message }) => severity === 'error' && message.includes('does not start'),
      );
      assert.equal(told.length, 1, JSON.stringify(findings));
      if (!serverSays) return;
      assert.ok(output.includes(serverSays), `it does not say "${serverSays}":\n${end}`);
      assert.ok(told[0]?.message.includes(`"${serverSays}"`), told[0]?.message);
    });
  }
});
