import assert from 'node:assert/strict';
import { statusMetrics } from '../../../../src/cli/status/metrics.ts';
import { statusScreen } from '../../../../src/cli/status/screen.ts';
import { createStyle } from '../../../../src/cli/render/style.ts';
import { UnreachableError } from '../../../../src/engine/errors.ts';
import { formatCommand } from '../../../../src/engine/model/command.ts';
import { good, notKnown, unread, warning, wrong } from '../../../../src/engine/model/doctor-check.ts';
import { chooseExit, summarizeStatus } from '../../../../src/engine/workflows/doctor/cluster-status.ts';
import { NoListError } from '../../../../src/engine/workflows/doctor/cluster/examine.ts';

const LATE = new UnreachableError('no answer', '');
const LIST = { clusterId: 'c', leader: 'a', failuresTolerated: 1, members: [{ role: 'voter', healthy: true }] };

function cluster(checks = [good('leader', '')], more = {}, list = {}) {
  return {
    seen: { list: { ...LIST, ...list }, checks },
    investigation: { checks, diagnosis: null, hosts: [], ...more },
  };
}

const backup = (checks = [good('restore', '')], isDue = false) => ({
  backup: { product: 'etcd', checks, lossMs: 900, provenAt: null, drill: { dueMs: 0, isDue, lapse: null } },
});
const summarize = (facts: object, profile = 'p') =>
  summarizeStatus({ profile, product: null, failure: LATE, backup: null, ...facts } as never);

describe('the status of a cluster, with facts that the test builds', () => {
  it('calls only a cluster healthy that doctor has examined to the end, and down only with a proof', () => {
    const silent = (...checks: object[][]) => ({
      seen: new NoListError(LATE, []),
      investigation: { checks: [], diagnosis: null, hosts: checks.map((each) => ({ kind: 'etcd', checks: each })) },
    });
    const [runs, off] = [[notKnown('serving', '')], [unread('host', '')]];
    const cases: [object, string][] = [
      [cluster(), 'healthy'],
      [cluster([warning('certificates', '', 'Renew it')]), 'healthy'],
      [{ seen: cluster().seen }, 'unknown'],
      [cluster([unread('state', '')]), 'unknown'],
      [{ seen: cluster([wrong('members', '', '')]).seen }, 'degraded'],
      [cluster([], { diagnosis: { cause: 'disk-full', summary: '', servers: [] } }), 'degraded'],
      [cluster([wrong('leader', '', ''), notKnown('majority', '')], {}, { leader: null }), 'degraded'],
      [cluster([wrong('leader', '', '')], {}, { leader: null }), 'down'],
      [cluster([wrong('commit', '', '')]), 'down'],
      [silent([], [], runs), 'down'],
      [silent([], runs, runs), 'unknown'],
      [silent(off, off, off), 'unknown'],
      [{}, 'unknown'],
    ];
    assert.deepEqual(
      cases.map(([facts]) => summarize(facts).row.health),
      cases.map(([, health]) => health),
    );
  });

  it('exits with the code of the worst row, and names a cause only for such a row', () => {
    const kinds: [object, number][] = [
      [cluster(), 0],
      [{ ...cluster(), ...backup([warning('restore', 'no proof', 'Rehearse')]) }, 0],
      [{ ...cluster(), ...backup(undefined, true) }, 10],
      [{ ...cluster(), backup: LATE }, 6],
      [backup(undefined, true), 6],
      [backup([wrong('backup', 'no shipper', '')]), 3],
      [{ ...cluster([wrong('members', '', '')]), backup: LATE }, 3],
    ];
    const rows = kinds.map(([facts]) => summarize(facts).row);
    for (const [at, [, code]] of kinds.entries()) {
      assert.deepEqual([chooseExit([rows[at]]), chooseExit(rows.slice(0, at + 1))], [code, code]);
      assert.equal(rows[at].cause === null, code === 0);
    }
  });

  it('shows an unfinished change with the command that continues it', () => {
    const changes = { findings: [{ rule: 'change-unfinished', message: 'an upgrade' }], next: [{ line: 'go on' }] };
    const { row, next } = summarize({ ...cluster(), changes });
    assert.deepEqual([row.change, row.problem, formatCommand(next!)], ['unfinished', 'an upgrade', 'go on']);
  });

  it('names an interrupted change in place of the fault that it has left, but not of another', () => {
    const changes = { findings: [{ rule: 'change-unfinished', message: 'a recovery' }], next: [{ line: 'go on' }] };
    const ill = cluster([], { diagnosis: { cause: 'join-settings', summary: 'A setting', servers: [] } });
    const problems = ['go on', 'repair'].map((line) => summarize({ ...ill, changes, next: [{ line }] }).row.problem);
    assert.deepEqual(problems, ['a recovery', 'A setting']);
  });

  it("keeps a problem on one line, and a profile's name text", () => {
    const line = summarize(cluster([wrong('members', `\u001b[2J${'long '.repeat(80)}\nmore`, '')]), 'a"b');
    const shown = [...statusScreen([line], 0, createStyle())];
    assert.deepEqual([shown.length, shown.every((each) => each.length <= 100 && !each.includes('\u001b'))], [6, true]);
    assert.ok(
      [...statusMetrics([line.row])].includes('raft_inspector_status_health{profile="a\\"b",state="degraded"} 1'),
    );
  });
});
