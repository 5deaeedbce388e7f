import assert from 'node:assert/strict';
import { unknown } from '../../../../src/engine/cluster/fact.ts';
import { UnreachableError } from '../../../../src/engine/errors.ts';
import { endpointState } from '../../../../src/engine/live/endpoint-state.ts';
import * as causes from '../../../../src/engine/model/causes.ts';
import { command, formatCommand } from '../../../../src/engine/model/command.ts';
import { good, shellFix, wrong } from '../../../../src/engine/model/doctor-check.ts';
import { finding } from '../../../../src/engine/model/finding.ts';
import { fatal, fault, type KnownMessage, lasting, peerDown } from '../../../../src/engine/model/troubles.ts';
import { wholeError } from '../../../../src/engine/model/whole-error.ts';
import { faultInChecks, faultInError } from '../../../../src/engine/workflows/doctor/diagnose/cluster-fault.ts';
import { diagnose } from '../../../../src/engine/workflows/doctor/diagnose/diagnose.ts';
import { judgeLinks, type TriedLink } from '../../../../src/engine/workflows/doctor/diagnose/links.ts';
import { unreadableData } from '../../../../src/engine/workflows/doctor/host/member-checks.ts';

describe('the connections between the servers', () => {
  /** Returns for a, b and c how many failures are charged to each. `failing` has pairs such as `a>c`. */
  function charge(
    well: string,
    failing: string,
    more: Partial<TriedLink> = {},
    targets = 'abc',
    ofAll: Partial<TriedLink> = {},
  ): number[] {
    const ends = [...'abc'].map((host) => ({ host, isWell: well.includes(host) }));
    const links = [...'abc'].flatMap((from) =>
      [...targets.replace(from, '')].map((to): TriedLink => {
        const link = {
          from,
          to,
          address: `${to}:1`,
          port: 'raft',
          reach: 'open',
          isListening: true,
          ...ofAll,
        } as const;
        return failing.includes(`${from}>${to}`) ? { ...link, reach: 'silent', ...more } : link;
      }),
    );
    return ends.map((end) => judgeLinks(end, ends, links).brokenLinks.length);
  }

  it('blames only the server that all others fail to reach, or that reaches none', () => {
    assert.deepEqual(charge('', 'a>c b>c'), [0, 0, 2]);
    assert.deepEqual(charge('', 'c>a c>b'), [0, 0, 2]);
    assert.deepEqual(charge('', 'b>c'), [0, 1, 1]);
  });

  it('names the followers that cannot reach a leader that works', () => {
    assert.deepEqual(charge('a', 'b>a c>a'), [0, 1, 1]);
  });

  it('counts a refusal only where the server listens, and silence on a port that it may not use not at all', () => {
    assert.deepEqual(charge('ab', 'a>c', { reach: 'closed', isListening: false }), [0, 0, 0]);
    assert.deepEqual(charge('ab', 'a>c', { reach: 'closed' }), [0, 0, 1]);
    assert.deepEqual(charge('ab', 'a>c', { isListening: false }), [0, 0, 1]);
    assert.deepEqual(charge('ab', 'a>c', { port: 'gossip', isListening: false }), [0, 0, 0]);
    assert.deepEqual(charge('ab', 'a>c', { reach: null }), [0, 0, 0]);
  });

  it('blames a server that is well if no other one reaches its port for Raft, which works elsewhere', () => {
    assert.deepEqual(charge('abc', 'a>c b>c'), [0, 0, 2]);
    assert.deepEqual(charge('abc', 'a>c'), [0, 0, 0]);
    assert.deepEqual(charge('abc', 'a>b a>c b>a b>c c>a c>b'), [0, 0, 0]);
  });

  it('blames a server that is well only if no other one reaches its port for gossip, which works elsewhere', () => {
    const gossip = { port: 'gossip' } as const;
    const chargeGossip = (well: string, failing: string, more = {}) => charge(well, failing, more, 'abc', gossip);
    assert.deepEqual(chargeGossip('abc', 'a>c b>c'), [0, 0, 2]);
    assert.deepEqual(chargeGossip('abc', 'a>c'), [0, 0, 0]);
    assert.deepEqual(chargeGossip('abc', 'a>c b>c', { isListening: false }), [0, 0, 0]);
    assert.deepEqual(chargeGossip('abc', 'a>b a>c b>a b>c c>a c>b'), [0, 0, 0]);
    assert.deepEqual(chargeGossip('c', 'a>c b>c'), [1, 1, 0]);
  });

  it('calls a stopped server cut off only if it reaches none of the others', () => {
    assert.deepEqual(charge('ab', 'c>a', {}, 'ab'), [0, 0, 0]);
    assert.deepEqual(charge('ab', 'c>a c>b', {}, 'ab'), [0, 0, 2]);
  });
});

const seen = (message: KnownMessage, line: string, peer: string | null = null) => ({
  message,
  causes: message.causes,
  usualCause: message.causes[0],
  advice: message.causes[0],
  line,
  peer,
  count: 5,
});
const logged = (line: string) => ({ line, count: 1 });

/** The running servers a, b and c, described by hand. `a` leads, unless the cluster as a whole has a fault. */
function decide(hosts: Record<string, any>[], ofCluster: object | null = null) {
  const members = hosts.map(({ state = 'serving', role = 'voter' }, at) => ({
    id: 'abc'[at],
    role,
    addresses: [`${'abc'[at]}:8201`],
    isLeader: at === 0,
    healthy: state === 'serving',
  }));
  const hostFindings = hosts.map(({ state = 'serving', says = {}, sightings = [], errors = [], ...more }, at) => ({
    host: 'abc'[at],
    member: ofCluster === null ? members[at] : undefined,
    server: { isRunning: true, state: endpointState('', { state, ...says }), lastRun: { sightings, errors } },
    checks: [],
    brokenLinks: [],
    linksTried: 'all',
    site: null,
    unseal: null,
    ...more,
  }));
  const { diagnosis, next } = diagnose({
    list: ofCluster === null ? ({ leader: 'a', members } as never) : null,
    cluster: { fault: ofCluster as never, next: [] },
    situation: unknown('it is not needed'),
    hostFindings: hostFindings as never,
    recover: command('recover run'),
  });
  return { ...diagnosis!, next: next.map(formatCommand) };
}

describe('the diagnosis after a symptom', () => {
  const AUTO = { state: 'sealed', says: { unsealsItself: true } };
  const TIMEOUT = seen(peerDown('', causes.CUT_OFF), 'dial tcp c:8201: i/o timeout', 'c:8201');
  const row = (facts: object) => ({ ...endpointState('a', facts), host: null });
  const FAILING = faultInError(new UnreachableError('HTTP 500', ''), [row({ state: 'serving' })]);

  it('gives a closed port as the cause of a sealed server, with the words of the leader', () => {
    const { cause, evidence } = decide([{ sightings: [TIMEOUT] }, {}, { ...AUTO, brokenLinks: ['no answer'] }]);
    assert.equal(cause, 'cut-off');
    assert.deepEqual(evidence, ['c: no answer', 'c: it is sealed', `a: its log says: ${TIMEOUT.line}`]);
  });

  it('has an old member stopped before its link to a forced cluster of one is repaired', () => {
    const old = { state: 'no-leader', role: 'absent', brokenLinks: ['no answer'], course: { relation: 'removed' } };
    const { cause, repair } = decide([{}, old]);
    assert.equal(cause, causes.MEMBER_REMOVED.id);
    assert.match(repair, /Repair the network only afterwards/);
  });

  it("believes the leader's time-out only if the connection could not be tried", () => {
    const withLinks = (linksTried: string) => decide([{ sightings: [TIMEOUT] }, {}, { ...AUTO, linksTried }]);
    assert.deepEqual([withLinks('partly').cause, withLinks('all').cause], ['cut-off', 'sealed']);
    assert.match(withLinks('partly').unconfirmed[0]!, /Only the log/);
    const ofOther = { ...TIMEOUT, peer: 'b:8201' };
    assert.equal(decide([{ sightings: [ofOther] }, {}, { ...AUTO, linksTried: 'partly' }]).cause, 'sealed');
  });

  it('finds in the log of the leader that it does not trust the certificate of a member', () => {
    const sightings = [seen(fault('', causes.CERTIFICATE_WRONG), 'unknown authority', 'c')];
    assert.equal(decide([{ sightings }, {}, { state: 'no-leader' }]).cause, 'certificate-wrong');
  });

  it('does not blame the data for a file elsewhere that a running server may not open', () => {
    const sightings = [seen(fatal('', causes.WRONG_OWNER), 'open /plugins/a: permission denied')];
    const found = decide([{ failsRequests: true, sightings, checks: [good('owner', '')] }], FAILING);
    assert.deepEqual(
      [found.cause, found.evidence[1]],
      ['no-answer', `a: its log says, 5 times: ${sightings[0]!.line}`],
    );
  });

  it('asks for keys only where they are taken', () => {
    const [automatic, manual] = [AUTO, { state: 'sealed' }].map((third) => decide([{}, {}, third]));
    assert.deepEqual(
      [automatic!.cause, automatic!.isReasonUnknown, manual!.isReasonUnknown],
      ['sealed', true, undefined],
    );
    assert.doesNotMatch(automatic!.repair, /unseal it|keys/i);
    assert.match(manual!.repair, /^Unseal it/);
    const list = { leader: null, members: [] };
    const endpoints = [row({ state: 'sealed', unsealsItself: true })];
    assert.equal(
      faultInChecks({ checks: [wrong('leader', '', '')], list, endpoints } as never)?.repair,
      automatic!.repair,
    );
  });

  it('keeps the id of a symptom, says that the reason is unknown, and quotes every server', () => {
    const third = { state: 'no-leader', errors: [logged('one'), logged('two')] };
    const found = decide([{ errors: [logged('of the leader')] }, {}, third]);
    assert.deepEqual([found.cause, found.isReasonUnknown], ['cut-off', true]);
    assert.deepEqual(found.evidence.slice(1), [
      'c: its log says: one',
      'c: its log says: two',
      'a: its log says: of the leader',
    ]);
    assert.match(found.unconfirmed[0]!, /^The reason is unknown. No connection to a peer port was seen to fail/);
    assert.doesNotMatch(found.repair, /firewall|restart it/);
  });

  it('quotes the errors of a server that calls itself active and fails every request', () => {
    const found = decide([{ failsRequests: true, errors: [logged('the plugin is gone')] }], FAILING);
    assert.deepEqual([found.cause, found.isReasonUnknown], ['no-answer', true]);
    assert.deepEqual(found.evidence, ['HTTP 500', 'a: its log says: the plugin is gone']);
  });

  it('does not say that a non-voter has lost data that it never received', () => {
    const blank = { state: 'sealed', isBlank: true };
    assert.equal(decide([{}, {}, { ...blank, role: 'learner' }]).cause, 'never-joined');
    assert.equal(decide([{}, {}, blank]).cause, 'data-lost');
  });

  describe('with a failed audit device in the log', () => {
    const sightings = [seen(lasting('', causes.AUDIT_BLOCKED), 'write /audit/a.log: no space left on device')];
    const active = (freeBytes: number) => ({
      sightings,
      failsRequests: true,
      auditFile: {
        path: '/audit/a.log',
        volume: { mountPoint: '/audit', totalBytes: 2 ** 30, freeBytes },
        reopen: shellFix('reopen'),
      },
    });

    it('names the file and its volume, and restarts nothing', () => {
      const { cause, evidence, next, unconfirmed } = decide([active(0)], FAILING);
      assert.deepEqual([cause, next, unconfirmed], ['audit-blocked', ['reopen'], []]);
      assert.match(evidence[0]!, /\/audit\/a.log is on the volume \/audit, which has 0 B/);
    });

    it('is not the cause once there is space, while requests succeed, or while voters are stopped', () => {
      assert.equal(decide([active(2 ** 29)], FAILING).cause, 'no-answer');
      assert.equal(decide([{ ...active(0), failsRequests: false }]).cause, undefined);
      const stopped = { server: { isRunning: false, state: null, lastRun: null } };
      assert.equal(decide([{ ...active(0), state: 'no-leader' }, stopped, stopped], FAILING).cause, 'stopped');
    });

    it('gives way to a broken link if only the log shows it', () => {
      const denied = [seen(lasting('', causes.AUDIT_BLOCKED), 'open /audit/a.log: permission denied')];
      for (const state of ['serving', 'no-leader'] as const) {
        const repaired = { ...active(2 ** 29), sightings: denied, state };
        assert.equal(decide([repaired], FAILING).cause, 'audit-blocked');
        assert.equal(
          decide([{ ...repaired, brokenLinks: ['its peer port gets no answer'] }], FAILING).cause,
          'cut-off',
        );
      }
    });
  });

  it('asserts no cause for a check or an alarm that it does not know', () => {
    const causeOf = (names: string[], alarmKinds: string[] = []) =>
      faultInChecks({ checks: names.map((name) => wrong(name, '', '')), list: { members: [], alarmKinds } } as never)
        ?.cause.id;
    assert.equal(causeOf(['other']), 'unknown');
    assert.equal(causeOf(['other', 'version']), 'mixed-versions');
    assert.deepEqual([causeOf(['alarms']), causeOf(['alarms'], ['no-space'])], ['unknown', 'quota-full']);
  });

  it('does not call data damaged because it could not be opened', () => {
    const causeOf = (rule: string) => {
      const checks = [unreadableData(finding(rule, 'error', 'it fails'), false)];
      return decide([{}, {}, { state: 'closed', checks, server: { isRunning: false, state: null, lastRun: null } }])
        .cause;
    };
    assert.deepEqual(['place-corrupt', 'place-unreadable', 'place-unreachable'].map(causeOf), [
      'data-damaged',
      'unknown',
      'stopped',
    ]);
  });
});

describe('an error of several lines', () => {
  it('is quoted whole, and a very long one keeps both of its ends', () => {
    assert.equal(
      wholeError('Error making API request.\n\nCode: 403. Errors:\n\t* invalid token\n'),
      'Error making API request. Code: 403. Errors: * invalid token',
    );
    assert.match(wholeError(`first ${'x'.repeat(5000)} last\u001b`), /^first x{400,500}…x{400,500} last\\x1b$/);
  });
});
