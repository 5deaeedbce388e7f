import assert from 'node:assert/strict';
import path from 'node:path';
import { termInRuns } from '../../../../src/engine/model/member-report.ts';
import { openPlaces } from '../../../../src/engine/sites/paths/open.ts';
import {
  checkAgainst,
  compareOrigin,
  type ComparedMember,
} from '../../../../src/engine/operations/snapshot/against.ts';
import { verifySnapshotPath } from '../../../../src/engine/operations/snapshot/index.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { unpackMember } from '../../../helpers/corpus.ts';

async function open(directory: string): Promise<ComparedMember> {
  const [member] = await openPlaces([directory], { depth: 'log' });
  assert.ok(member?.kind === 'reading');
  return member;
}

async function newestSnapshot(directory: string) {
  const { reports, origins } = await verifySnapshotPath(directory, { readsOrigin: true });
  const [report] = reports.toSorted((a, b) => (b.index ?? 0) - (a.index ?? 0));
  assert.ok(report);
  return { report, origin: origins?.get(report.path) ?? {} };
}

describe('a snapshot against a member', () => {
  const native = (name: string): string => path.join(ROOT, 'fixtures/native/v1-healthy', name);

  it('embedded engine: has to be of the same cluster and the same log', async () => {
    const { report, origin } = await newestSnapshot(native('n1'));
    const member = await open(native('n2'));
    const origins = [origin, { ...origin, clusterId: 'other' }, { ...origin, chainHash: '0'.repeat(32) }];
    assert.deepEqual(
      origins.map((each) => checkAgainst(report, each, member).ok),
      [true, false, false],
    );
  });

  it('has to be of the same product, even where the members have the same names', async () => {
    const { report } = await newestSnapshot(native('n1'));
    const { ok, detail } = checkAgainst({ ...report, format: 'consul-archive' }, {}, await open(native('n2')));
    assert.deepEqual([ok, detail.split(',')[0]], [false, 'it is a snapshot of consul']);
  });

  it('Consul: is of its history only with a shared server and an equal term', async () => {
    const { reading, directory } = await open(unpackMember('consul/quorum-loss-187', 'consul-2'));
    const { commitFloor: index, confState, log } = reading.report;
    const { report } = await newestSnapshot(native('n1'));
    const snapshot = {
      ...report,
      format: 'consul-archive',
      index,
      term: termInRuns(log.termRuns, index)!,
      confState,
    } as const;
    assert.equal(compareOrigin(snapshot, {}, { reading, directory }).sameness, 'same');

    const withoutServers = { ...reading, report: { ...reading.report, confState: null }, configurations: [] };
    assert.equal(compareOrigin(snapshot, {}, { reading: withoutServers, directory }).sameness, null);
    const withoutTerm = { ...snapshot, index: index + 1000, term: null };
    assert.equal(compareOrigin(withoutTerm, {}, { reading, directory }).sameness, null);
  });

  it('hashicorp/raft: has to list the members that the log had at its index', async () => {
    const member = await open(unpackMember('hashicorp-raft/config-history-150', 'node-2'));
    const change = member.reading.configurations.findLast(({ source }) => source === 'log');
    assert.ok(change);
    const { report } = await newestSnapshot(native('n1'));
    const withVoters = (voters: string[]) =>
      checkAgainst(
        {
          ...report,
          format: 'raft-archive',
          index: change.index,
          term: change.term,
          confState: { voters, learners: change.learners },
        },
        {},
        member,
      );
    assert.equal(withVoters(change.voters).ok, true);
    assert.match(withVoters(change.voters.slice(0, 1)).detail, /^at index \d+ the members were .* another history$/);
  });
});
