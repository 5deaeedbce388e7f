import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { parseAllowedAddress } from '../../../../../src/cli/flags/restore-drill.ts';
import { observed, unknown } from '../../../../../src/engine/cluster/fact.ts';
import { judgeHolding, refuseSpares, type SpareFacts } from '../../../../../src/engine/cluster/spares.ts';
import { UsageError } from '../../../../../src/engine/errors.ts';
import { endpointState } from '../../../../../src/engine/live/endpoint-state.ts';
import { parseCutRecord } from '../../../../../src/engine/model/cut-record.ts';
import { setDataAside } from '../../../../../src/engine/sites/data.ts';
import { markCopy } from '../../../../../src/engine/sites/data/drill-copy.ts';
import { listData } from '../../../../../src/engine/sites/data/listing.ts';
import { findRemains, removeRemains } from '../../../../../src/engine/workflows/drill/restore/clean-up.ts';
import { drawEntry } from '../../../../../src/engine/workflows/drill/restore/point.ts';
import { ROOT } from '../../../../helpers/cli.ts';
import { configuredHosts } from '../../../../helpers/configured-host.ts';
import { writeFiles } from '../../../../helpers/host-data.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../../helpers/linux-only.ts';

const member = (name: string) => ({ id: `id-${name}`, name, addresses: [`https://${name}:2380`] });

/** Builds the facts of a stopped target. With `report`, it has files. */
function spare(name: string, report?: object, host: object = {}): SpareFacts {
  const identity = { id: null, name, address: `https://${name}:2380` };
  const blank = { health: 'sound', lastEntry: { index: 3 }, revisionAtEnd: 1, memberId: `id-${name}`, damage: [] };
  const stopped = { name, identity, isRunning: false, state: null, cluster: observed(null) };
  return {
    host: { ...stopped, files: observed(report !== undefined), ...host },
    disk: report === undefined ? null : { evidence: { report: { ...blank, ...report } }, fault: null },
  } as never;
}

describe('the targets of a restore drill, with facts that the test builds', () => {
  const founded = { confState: { members: ['a', 'b'].map(member) } };

  it('takes only a proof for the absence of client data', () => {
    const serving = { isRunning: true, state: { state: 'serving' } };
    const holdings = [
      spare('a'),
      spare('a', {}),
      spare('a', { revisionAtEnd: 2 }),
      spare('a', { revisionAtEnd: null }),
      spare('a', {}, { cluster: observed({ list: { members: [] }, contents: { revision: 2 } }) }),
      spare('a', { health: 'unreadable' }),
      spare('a', undefined, { files: unknown('denied') }),
      spare('a', undefined, serving),
      spare('a', undefined, { isRunning: true, cluster: unknown('it does not answer') }),
    ].map(judgeHolding);
    assert.equal(
      holdings.join(' '),
      'nothing blank client-data client-data client-data unknown unknown unknown unknown',
    );
  });

  it('still accepts an empty cluster after many restarts, but not a long log without a revision', () => {
    const after = (term: number) => judgeHolding(spare('a', { ...founded, lastEntry: { index: 80, term } }));
    assert.deepEqual([after(20), after(2)], ['blank', 'client-data']);
  });

  it('refuses all if one is in use', () => {
    assert.equal(refuseSpares([spare('a'), spare('b')], false), null);
    for (const report of [{ revisionAtEnd: 2 }, { health: 'unreadable' }])
      assert.equal(refuseSpares([spare('a'), spare('b', report)], true)?.rule, 'target-in-use');
  });

  it('accepts an empty cluster only if that is allowed, and all its members are targets', () => {
    const both = [spare('a', founded), spare('b')];
    assert.equal(refuseSpares(both, true), null);
    assert.equal(refuseSpares(both, false)?.rule, 'empty-cluster');
    assert.equal(refuseSpares([spare('a', founded), spare('c')], true)?.rule, 'target-in-use');
  });
});

describe('the point that a seed draws', () => {
  const range = (from: number, to: number) => ({
    from: { index: from, atMs: 0 },
    to: { index: to, atMs: 0 },
    clusterId: null,
  });

  it('reaches every entry that can be restored, and none in a hole', () => {
    const timeline = { ranges: [range(20, 22), range(5, 6)] };
    const drawn = new Set(Array.from({ length: 200 }, (_, seed) => drawEntry(timeline, String(seed))));
    assert.deepEqual(drawn, new Set([5, 6, 20, 21, 22]));
    assert.equal(drawEntry({ ranges: [] }, 'a'), undefined);
  });
});

describe('--allow-address', () => {
  it('takes names, addresses and networks, with or without a port', () => {
    const words = ['kms.example.com:443', '192.0.2.0/24', '[fd00::1]:8200', 'fd00::/64', '192.0.2.0/24:53'];
    assert.deepEqual(
      words.map((word) => parseAllowedAddress(word)).map(({ host, port }) => `${host} ${port}`),
      ['kms.example.com 443', '192.0.2.0/24 null', 'fd00::1 8200', 'fd00::/64 null', '192.0.2.0/24 53'],
    );
  });

  for (const word of [
    '',
    '0.0.0.0/0',
    '192.0.2.0/33',
    '192.0.2',
    'a:0',
    'a:70000',
    'a; accept',
    '-a',
    'https://a',
    'a/8',
  ])
    it(`refuses ${JSON.stringify(word)}`, () => assert.throws(() => parseAllowedAddress(word), UsageError));
});

describe('the record beside a cut', () => {
  const text = fs.readFileSync(path.join(ROOT, 'fixtures/cases/restore-drill-record.json'), 'utf8');

  it('is read in its first format', () => {
    const stored = JSON.parse(text);
    assert.deepEqual(parseCutRecord(text), {
      ...stored,
      spares: stored.spares.map((each) => ({ ...each, machine: null })),
    });
  });

  it('proves nothing if its id could name other changes', () => {
    for (const id of ['', 'drill', '../x', 'drill-2027-01-02-*'])
      assert.equal(parseCutRecord(JSON.stringify({ ...JSON.parse(text), runId: id })), null);
  });
});

describe('the clean-up of a target on this machine, behind a stand-in cut', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const configure = configuredHosts();
  const runId = 'drill-2027-01-02-abcd';
  const COPY = { 'member/snap/db': 'data' };

  async function layCopy() {
    const server = await configure({ etcd: 'ETCD_DATA_DIR=@/data\n', 'data/member/snap/db': 'blank' }).find('etcd');
    const { dataDir } = server.data;
    await setDataAside(server.data, `${runId}-1`);
    writeFiles(dataDir, COPY);
    await markCopy(await listData(server.data), runId);
    const spares = [{ host: 'db-1', dataDir, wasRunning: true, hadFiles: false, journals: [], keyFiles: [] }];
    const record = JSON.stringify({ format: 1, runId, operator: 'a', startedAt: '2027-01-02T00:00:00Z', spares });
    const cut = { read: async () => [{ host: 'db-1', hasRemains: true, stands: true, record }], lift: async () => {} };
    const access = { ask: async () => endpointState('', { state: 'down' }) };
    return { server, dataDir, targets: { servers: [server], access, cut } };
  }

  it('refuses data that was put in the place of the copy by hand', async () => {
    const { dataDir, targets } = await layCopy();
    assert.equal((await findRemains(targets)).own.length, 1);
    fs.rmSync(path.join(dataDir, 'member'), { recursive: true });
    writeFiles(dataDir, COPY);
    await assert.rejects(findRemains(targets), { rule: 'target-in-use' });
  });

  it('deletes the copy, and starts a container that ran before', async () => {
    const { server, targets } = await layCopy();
    const started: string[] = [];
    const gate = { admit: async () => [], overwrite: (_, work) => work(), start: async (name) => started.push(name) };
    const container = { ...server, service: { kind: 'container', release: async () => {} } };
    await removeRemains(await findRemains(targets), targets, gate, async () => [container], assert.fail);
    assert.deepEqual([(await listData(server.data)).files, started], [[], ['db-1']]);
  });
});
