import assert from 'node:assert/strict';
import { AUDIT_BLOCKED, CUT_OFF, MEMBER_REMOVED, NEVER_JOINED, STOPPED } from '../../../../src/engine/model/causes.ts';
import { command } from '../../../../src/engine/model/command.ts';
import { causedBy, good, overallState, unread, warning, wrong } from '../../../../src/engine/model/doctor-check.ts';
import { IF_LOST } from '../../../../src/engine/workflows/doctor/cluster/outage.ts';
import {
  reconcileClusterChecks,
  reconcileHostChecks,
} from '../../../../src/engine/workflows/doctor/diagnose/reconcile.ts';

const FOLLOW = 'Follow the diagnosis first. If this remains:';
const HOST = { host: 'c', isBlank: false, brokenLinks: [] };
const RUNNING = { isRunning: true };
const CRASHED = { isRunning: false, lastRun: { hasFailed: true } };
/** What the servers answer after autopilot has dropped one of three. */
const DROPPED = [good('members', ''), warning('margin', '', 'Add members'), unread('endpoints', '')];

function diagnosed(cause: string, findings: object, more: object = {}) {
  return {
    diagnosis: { cause, servers: ['c'], unconfirmed: cause === 'gossip-key' ? ['Only the log shows this cause.'] : [] },
    hostFindings: [
      { ...HOST, cause: [MEMBER_REMOVED, NEVER_JOINED].find(({ id }) => id === cause) ?? { id: cause }, ...findings },
    ],
    hasLeader: true,
    joinsByItself: true,
    recover: command('recover run', [], { host: 'a,b,c' }),
    ...more,
  } as never;
}

describe('the checks of doctor beside its diagnosis', () => {
  it('fail for a dropped server that runs or crashes, and put the repair before adding a member', () => {
    for (const server of [RUNNING, CRASHED]) {
      const checks = reconcileClusterChecks(DROPPED, diagnosed('gossip-key', { server }));
      assert.deepEqual([overallState(checks), checks[1]?.fix], ['ill', `${FOLLOW} Add members`]);
    }
  });

  it('name each flag of a recovery once', () => {
    const majority = wrong('majority', '', `${IF_LOST} --cacert ca.pem --profile p. Or wait`);
    const recover = command('recover run', [], { profile: 'p' });
    const [{ fix }] = reconcileClusterChecks([majority], diagnosed('majority-lost', { server: null }, { recover }));
    assert.match(fix!, /do: raft-inspector recover run --profile p\. Or wait$/);
  });

  it('do not fit a server to its own side of a split', () => {
    const checks = [
      warning('initial-cluster', 'outdated', 'Set it'),
      warning('leftovers', 'it is forced', 'Remove it'),
    ];
    const fixes = (cause: string) => reconcileHostChecks('c', checks, diagnosed(cause, {})).map(({ fix }) => fix);
    for (const cause of ['other-cluster', 'other-history'])
      assert.match(fixes(cause).join(), /^Follow .* again,Remove it$/);
    assert.deepEqual(fixes('stopped'), ['Set it', 'Remove it']);
  });

  it('do not fail for a spare host, a removed member or a server that was stopped', () => {
    const cases = {
      'never-joined': { server: RUNNING, isBlank: true },
      'member-removed': { server: CRASHED },
      stopped: { server: { isRunning: false } },
    };
    for (const [cause, findings] of Object.entries(cases))
      assert.equal(overallState(reconcileClusterChecks(DROPPED, diagnosed(cause, findings))), 'unverified', cause);
  });

  it('fail for a dropped server also if the diagnosis names a harmless fault of another host', () => {
    const hostFindings = [
      { ...HOST, cause: STOPPED, server: { isRunning: false } },
      { ...HOST, host: 'b', cause: CUT_OFF, server: RUNNING },
    ];
    const [members] = reconcileClusterChecks(DROPPED, diagnosed('stopped', {}, { hostFindings }));
    assert.deepEqual([members?.ok, members?.detail], [false, 'b is running, but does not serve this cluster']);
  });

  it('fail for a removed server that runs, if that should have made it a member again', () => {
    const state = (learnsNewAddresses: boolean) =>
      overallState(
        reconcileClusterChecks(DROPPED, diagnosed('member-removed', { server: RUNNING }, { learnsNewAddresses })),
      );
    assert.deepEqual([state(true), state(false)], ['ill', 'unverified']);
  });

  it('do not fail for a former member that crashes, if starting would not make it a member', () => {
    const found = diagnosed('certificate-expired', { server: CRASHED }, { joinsByItself: false });
    assert.equal(overallState(reconcileClusterChecks(DROPPED, found)), 'unverified');
  });

  it('keep their advice if no host was examined', () => {
    assert.deepEqual(reconcileClusterChecks(DROPPED, diagnosed('member-down', {}, { hostFindings: [] })), DROPPED);
  });

  it('do not pass the links when a connection was seen to fail', () => {
    const findings = { server: RUNNING, brokenLinks: ['no answer'] };
    const check = (hasLeader: boolean) =>
      reconcileClusterChecks([good('links', '')], diagnosed('cut-off', findings, { hasLeader }));
    assert.deepEqual(check(false), [wrong('links', 'no answer', CUT_OFF.repair)]);
    assert.deepEqual(check(true), [warning('links', 'no answer', CUT_OFF.repair)]);
  });

  it('leave out a failed audit in the log once the cluster answers again', () => {
    const checks = [causedBy(AUDIT_BLOCKED, warning('log', 'failed to audit', ''))];
    const left = (hasLeader: boolean) =>
      reconcileHostChecks('c', checks, diagnosed('', {}, { diagnosis: null, hasLeader }));
    assert.deepEqual([left(true).length, left(false).length], [0, 1]);
  });

  it('count the voters that were not named', () => {
    const [check] = reconcileClusterChecks(
      [warning('majority', '1 of 1 server named here can vote', '')],
      diagnosed(
        'majority-lost',
        { server: { state: { state: 'no-leader' } } },
        { hasLeader: false, recordedVoters: 3 },
      ),
    );
    assert.match(check!.detail, /^1 of the 3 voters .* needs 2; 2 were not named$/);
  });

  it('name the hosts in their commands', () => {
    const [check] = reconcileClusterChecks(
      [wrong('majority', '', IF_LOST)],
      diagnosed('majority-lost', { server: null }),
    );
    assert.match(check?.fix ?? '', /recover run --host a,b,c$/);
  });

  it('postpone the advice about an identity only if a cause from the log explains it', () => {
    const advice = (cause: string) =>
      reconcileHostChecks('c', [wrong('identity', '', 'Write its id')], diagnosed(cause, { server: RUNNING }))[0]?.fix;
    assert.deepEqual(['gossip-key', 'wrong-identity', 'wrong-owner'].map(advice), [
      `${FOLLOW} Write its id`,
      'Write its id',
      'Write its id',
    ]);
  });
});
