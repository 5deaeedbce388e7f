import assert from 'node:assert/strict';
import { unknown } from '../../../../src/engine/cluster/fact.ts';
import { endpointState } from '../../../../src/engine/live/endpoint-state.ts';
import { command, formatCommand } from '../../../../src/engine/model/command.ts';
import { good, shellFix, wrong } from '../../../../src/engine/model/doctor-check.ts';
import { logRules } from '../../../../src/engine/products/etcd/log-messages.ts';
import { logRules as hashicorpRules } from '../../../../src/engine/products/hashicorp/log-messages.ts';
import { diagnose } from '../../../../src/engine/workflows/doctor/diagnose/diagnose.ts';
import { findCourse } from '../../../../src/engine/workflows/doctor/diagnose/facts.ts';
import { findFault } from '../../../../src/engine/workflows/doctor/diagnose/server-fault.ts';
import { judgeMounts } from '../../../../src/engine/workflows/doctor/host/server-checks.ts';
import { reasonInLog } from '../../../../src/engine/sites/services/server-log.ts';
import { scanLastRun } from '../../../../src/engine/workflows/doctor/log/last-run.ts';
import { situationFor } from '../../cluster/described-hosts.ts';

const RECOVER = 'raft-inspector recover run --host a,b,c';
const DATA = { clusterId: 'c1', memberId: null, confState: { voters: ['a', 'b', 'c'] } };

/** The hosts a, b and c, described by hand. A cluster serves if two of them do. */
function decide(...hosts: Record<string, any>[]): string[] {
  const members = hosts.map(({ state }, at) => ({ id: 'abc'[at], role: 'voter', healthy: state === 'serving' }));
  const isServing = members.filter(({ healthy }) => healthy).length > 1;
  const down = members.filter(({ healthy }) => !healthy).map(({ id }) => id);
  const lines = hosts.map(({ state = 'stopped', isBlank, obstacle, disk = '' }, at) =>
    obstacle === undefined
      ? `host ${'abcd'[at]} state=${state} down=${down.join()} ${isBlank || state === 'serving' ? '' : 'log=2:1-40'} ${disk}`
      : `missing ${'abcd'[at]}`,
  );
  const situation = hosts.some(({ state }) => state === 'denied') ? unknown('denied') : situationFor(lines.join('\n'));
  const hostFindings = hosts.map(({ state, log = '', rules = logRules, ...more }, at) => ({
    host: 'abc'[at],
    member: isServing ? members[at] : undefined,
    server: {
      isRunning: state !== undefined,
      state: state === undefined ? null : endpointState('', { state }),
      lastRun: scanLastRun(log, rules, state === undefined ? 'stopped' : state === 'closed' ? 'starting' : 'listening'),
    },
    course: findCourse(situation, 'abcd'[at]!),
    checks: [],
    brokenLinks: [],
    restart: shellFix('restart'),
    site: null,
    unseal: null,
    data: more['isBlank'] ? null : DATA,
    ...more,
  }));
  const { diagnosis, next } = diagnose({
    list: isServing ? ({ leader: 'a', clusterId: 'c1', commitIndex: 50, members } as never) : null,
    cluster: { fault: null, next: [] },
    situation,
    hostFindings: hostFindings as never,
    recover: command('recover run', [], { host: 'a,b,c' }),
  });
  return diagnosis === null ? [] : [`${diagnosis.cause} ${diagnosis.servers.join()}`, ...next.map(formatCommand)];
}

const [SERVES, WAITS, EMPTY] = [{ state: 'serving' }, { state: 'no-leader' }, { isBlank: true }];
const third = (host: object): string[] => decide(SERVES, SERVES, host);
const unowned = (line: string) => ({ checks: [wrong('owner', 'it belongs to root', shellFix(line))] });

describe('the diagnosis of doctor', () => {
  it('ignores the log and the host of a member that works', () => {
    assert.deepEqual(third({ ...SERVES, ...unowned('chown'), log: 'crc mismatch' }), []);
  });

  it('brings servers back on their own data before it proposes a recovery', () => {
    assert.deepEqual(decide(unowned('one'), unowned('two'), WAITS), ['wrong-owner a,b', 'one && two', RECOVER]);
    assert.deepEqual(decide(EMPTY, {}, WAITS), ['stopped b', RECOVER]);
    assert.deepEqual(decide(EMPTY, EMPTY, WAITS), ['majority-lost a,b', RECOVER]);
  });

  it('does not take the gossip about the predecessor of a pod for two agents with one name', () => {
    const rules = hashicorpRules.consul;
    const log = 'serf: Node name conflicts with another node at 10.0.0.7:8302. Names must be unique!';
    const empty = { ...EMPTY, state: 'empty', rules, log };
    const survivor = { ...WAITS, rules, log: 'memberlist: Conflicting address for a. Mine: 10.0.0.7:8301' };
    const inPods = [empty, empty, survivor].map((host) => ({ ...host, pod: { standing: 'unready' } }));
    assert.deepEqual(decide(...inPods), ['majority-lost a,b', RECOVER]);
    assert.equal(third(empty)[0], 'name-conflict c');
  });

  it('names the full disk of a server that still names a leader, and that no member list shows', () => {
    const checks = [wrong('disk-space', '0 B are free', shellFix('enlarge'))];
    assert.deepEqual(third({ ...SERVES, member: undefined, checks }).slice(0, 2), [
      'disk-full c',
      'enlarge && restart',
    ]);
    assert.deepEqual(third({ ...SERVES, member: undefined }), []);
  });

  it('mounts a disk instead of calling its data lost', () => {
    const mounts = {
      wanted: '# x /data/etcd\nUUID=1 /data/ ext4 defaults\n',
      present: '/dev/a / ext4 rw\n/dev/b /data2 xfs ro',
    };
    const checks = judgeMounts({ mounts, isRunning: false } as never, '/data/etcd', false);
    assert.deepEqual(decide(EMPTY, { ...EMPTY, checks }, WAITS), ['not-mounted b', 'mount /data', RECOVER]);
    assert.deepEqual(judgeMounts({ mounts } as never, '/data/etcd', true), []);
  });

  it("changes the owner of a file that the log names only if it is one of the server's settings", () => {
    const site = { target: 'c', user: 'etcd', settingsPaths: ['/etc/etcd'] };
    const next = (file: string) => third({ site, log: `open ${file}: permission denied` })[1];
    assert.equal(next('/etc/etcd/a.yml'), "ssh c 'sudo chown -h etcd /etc/etcd/a.yml'");
    assert.equal(next('/etc/etcd/../cron.d/a.yml'), RECOVER);
  });

  it('does not print a remedy again that is in place', () => {
    const site = { target: 'c', user: 'etcd', settingsPaths: ['/etc/etcd'] };
    const log = 'open /etc/etcd/a.yml: permission denied';
    assert.deepEqual(third({ site, log, hasRemedy: true }), ['settings-unreadable c', RECOVER]);
  });

  it('does not restart a server that would then carry out the leftover of a recovery', () => {
    const [site, full] = [{ target: 'c', unit: 'etcd.service' }, wrong('open-files', 'all are in use', 'Raise it')];
    assert.match(third({ ...WAITS, site, checks: [full] })[1]!, /LimitNOFILE.* && restart$/);
    const checks = [full, wrong('leftovers', 'force-new-cluster is set', 'Remove it')];
    assert.equal(third({ ...WAITS, site, checks })[1], RECOVER);
  });

  it('copies only a keyring that a majority has, and restarts no voter that the majority needs', () => {
    const host = (target: string, sharedFiles: string, failsRequests = false) => ({
      ...SERVES,
      rules: hashicorpRules.nomad,
      log: 'No cluster leader\nNo installed keys could decrypt the message',
      site: { target, product: 'nomad', dataDir: '/d', settings: new Map() },
      sharedFiles,
      failsRequests,
    });
    const [a, b] = [host('a', 'new'), host('b', 'new')];
    assert.match(decide(a, b, host('c', 'old', true))[1]!, /^ssh a .*serf.keyring' \| ssh c .* && restart$/);
    assert.equal(decide(a, b, host('c', 'new', true))[1], RECOVER);
    assert.equal(decide(a, host('b', 'old', true), host('c', 'old', true))[1], RECOVER);
    assert.equal(decide(a, EMPTY, host('c', 'old', true))[1], RECOVER);
  });

  it('calls the data of a single member damaged if it has to be rebuilt', () => {
    const data = { ...DATA, confState: { voters: ['a'] } };
    // A described disk is either whole or useless, so the override stands for the reason of the rebuild.
    const disk = 'voters=a\nflags override=quorum-present';
    assert.deepEqual(decide({ data, disk }), ['data-damaged a', RECOVER]);
  });

  it('counts the voters that were not named', () => {
    assert.deepEqual(decide(WAITS), ['majority-lost ', RECOVER]);
    assert.deepEqual(decide({}), ['stopped a', RECOVER]);
  });

  it('does not call the last copy merely stopped while an empty cluster serves', () => {
    const founded = { ...SERVES, disk: 'revision=1' };
    assert.deepEqual(decide(founded, founded, { disk: 'revision=20' }), ['majority-lost ', RECOVER]);
  });

  it('names different data before a stopped member', () => {
    assert.equal(decide({ ...SERVES, disk: 'diverged' }, SERVES, {})[0], 'diverged a,b');
  });

  it('does not print the command that unseals a server whose start may cut writes', () => {
    const sealed = { state: 'sealed', unseal: shellFix('unseal') };
    assert.equal(third(sealed)[1], 'unseal');
    assert.deepEqual(third({ ...sealed, disk: 'log=2:1-52 commit=40' }), ['sealed c', RECOVER]);
  });

  it('concludes nothing about the cluster from one empty host', () => {
    assert.equal(decide(EMPTY)[0], 'never-joined a');
  });

  it('believes only the last start in a log, and not a cause that has been removed', () => {
    assert.equal(third({ log: 'crc mismatch\nStarting etcd.service\nStopping etcd.service' })[0], 'stopped c');
    assert.equal(third({ log: 'address already in use' })[0], 'port-in-use c');
    assert.equal(third({ log: 'address already in use', checks: [good('ports', 'free')] })[0], 'stopped c');
  });

  it('finds the reason of a crash loop while the next process is starting', () => {
    const log =
      "Starting etcd.service\ncrc mismatch\netcd.service: Failed with result 'exit-code'.\nStarting etcd.service";
    assert.equal(third({ state: 'closed', log })[0], 'data-damaged c');
    const again = log.replace('.\nStarting', '.\netcd.service: Scheduled restart job\nStarting');
    assert.equal(third({ log: again })[0], 'data-damaged c');
    assert.equal(third({ log: `${again}\netcd.service: Failed with result 'exit-code'.` })[0], 'data-damaged c');
  });

  it('reads the last real start of a unit that has reached its limit on starts', () => {
    const failed = "etcd.service: Failed with result 'exit-code'.";
    const limit = ['etcd.service: Scheduled restart job', 'etcd.service: Start request repeated too quickly.', failed];
    const log = ['Starting etcd.service', 'error: of a script', failed, ...limit].join('\n');
    assert.ok(scanLastRun(log, logRules, 'stopped').lines.includes('error: of a script'));
  });

  it('quotes an unknown error of a crash loop whose last round has no line of its own', () => {
    const [starts, error] = ['Starting etcd.service - etcd...', 'error: of a script'];
    const failed = ["etcd.service: Failed with result 'exit-code'.", 'Failed to start etcd.service - etcd.'];
    const restarts = ['etcd.service: Scheduled restart job, restart counter is at 1.', 'Stopped etcd.service - etcd.'];
    const reasonAfter = (...round: string[]) => {
      const log = [starts, error, ...failed, ...restarts, ...round, ...failed].join('\n');
      return reasonInLog(scanLastRun(log, logRules, 'stopped').lines.join('\n'));
    };
    assert.equal(reasonAfter(starts), error);
    assert.equal(reasonAfter('error: another', starts), 'error: another');
    assert.equal(reasonAfter(starts, 'another end'), 'another end');
  });

  it('reads a failure that journald has recorded before the start', () => {
    const log = 'etcd.service: Failed at step EXEC spawning /bin/etcd: Permission denied\nStarting etcd.service';
    assert.equal(third({ log })[0], 'not-executable c');
  });

  it('proposes --replace only for data that the serving cluster has too', () => {
    const log = 'crc mismatch';
    assert.equal(third({ log })[1], `${RECOVER} --replace c`);
    assert.deepEqual(third({ log, disk: 'log=2:1-51' }), ['other-history c', RECOVER]);
    assert.equal(third({ ...WAITS, log })[1], RECOVER);
    assert.equal(third({ log, data: null, disk: 'damaged' })[1], RECOVER);
    assert.deepEqual(third({ log, disk: 'cluster=c2' }), ['other-cluster c', RECOVER]);
    assert.equal(decide(WAITS, WAITS, { log })[1], RECOVER);
  });

  it('does not blame a survivor for the certificate of a client', () => {
    assert.equal(decide(EMPTY, EMPTY, { ...WAITS, log: 'tls: bad certificate\n'.repeat(5) })[0], 'majority-lost a,b');
    assert.deepEqual(decide({ state: 'denied', log: 'tls: bad certificate\n'.repeat(5) }), []);
  });

  it('does not name the servers that only call one with a wrong certificate', () => {
    const caller = { ...WAITS, log: 'certificate is valid for a, not c\n'.repeat(5) };
    const checks = [wrong('certificate', 'not valid for c', 'Reissue it')];
    assert.equal(decide(caller, caller, { ...caller, checks })[0], 'certificate-wrong c');
  });

  it('does not count an empty spare host as a lost voter', () => {
    const voter = (id: string) => ({ ...WAITS, id });
    assert.match(decide(voter('a'), voter('b'), EMPTY, EMPTY)[0]!, /^never-joined/);
    assert.match(decide(voter('a'), EMPTY, EMPTY, EMPTY)[0]!, /^majority-lost/);
    const retired = { id: 'd', disk: 'log=2:1-9 index=1 voters=a,b,d' };
    for (const stale of [retired, { id: 'a', disk: 'id=a' }])
      assert.match(decide(voter('a'), EMPTY, EMPTY, stale)[0]!, /^majority-lost/);
  });

  it('blames only an empty server for having the id of one that serves', () => {
    const twin = (more: object) => decide({ ...SERVES, id: 'a' }, SERVES, { id: 'a', state: 'sealed', ...more })[0];
    assert.deepEqual([twin(EMPTY), twin({})], ['wrong-identity c', 'sealed c']);
  });

  it('compares the cluster name of an empty server with that of the servers that have data', () => {
    const fresh = (cluster: string) => ({ ...WAITS, ...EMPTY, cluster });
    assert.equal(decide(fresh('x'), fresh('y'), fresh('z'))[0], 'settings-differ a,b,c');
    assert.equal(decide(fresh('x'), fresh('x'), fresh('z'))[0], 'settings-differ c');
    assert.equal(decide(fresh('x'), fresh('x'), { ...WAITS, cluster: 'z' })[0], 'settings-differ a,b');
    assert.equal(decide(fresh('x'), fresh('x'), fresh('X'))[0], 'never-joined a,b,c');
  });

  it('reports a time-out as a time-out', () => {
    assert.deepEqual(third({ state: 'silent' }), ['no-answer c', RECOVER]);
    const gone = { server: null, obstacle: 'unreachable', data: null };
    assert.equal(decide(gone, gone, SERVES)[0], 'host-unreachable a,b');
  });

  it('does not call a member cut off because it has missed one request', () => {
    const member = { id: 'c', healthy: false, clientUrls: ['https://c:2379'], matchIndex: null };
    assert.equal(third({ ...SERVES, member })[0], 'no-answer c');
    assert.equal(third({ ...WAITS, member })[0], 'cut-off c');
    assert.equal(third({ ...SERVES, member, brokenLinks: ['a does not reach it'] })[0], 'cut-off c');
    assert.equal(third({ ...SERVES, member: { ...member, matchIndex: 40 } })[0], 'cut-off c');
    assert.equal(third({ ...SERVES, member: { id: 'c', isLeader: true, matchIndex: null } })[0], 'no-answer c');
  });

  it('stops an old member that is cut off from a forced server before it repairs the network', () => {
    const lastRun = scanLastRun('', logRules, 'listening');
    const server = { isRunning: true, state: endpointState('', { state: 'no-leader' }), lastRun };
    const old = {
      host: 'b',
      server,
      checks: [],
      brokenLinks: ['it does not reach a'],
      course: { relation: 'removed' },
    };
    const list = { leader: 'a', members: [{ id: 'a', role: 'voter', healthy: true }] };
    assert.match(findFault(old as never, list as never)?.repair ?? '', /Repair the network only afterwards/);
  });

  it('does not replace a server that its settings keep out of the cluster', () => {
    const checks = [wrong('identity', 'its data does not list it', '')];
    assert.deepEqual(third({ ...WAITS, checks, log: 'tls: bad certificate\n'.repeat(5) }), [
      'certificate-wrong c',
      RECOVER,
    ]);
  });

  it('restarts a server only after a command that has removed the cause', () => {
    assert.deepEqual(third({ ...WAITS, ...unowned('chown') }), ['wrong-owner c', 'chown && restart', RECOVER]);
    const forced = wrong('leftovers', 'force-new-cluster is set', 'Remove it');
    assert.deepEqual(third({ ...WAITS, checks: [forced] }), ['recovery-leftover c', RECOVER]);
  });
});
