// A scenario puts three real servers, with TLS and narrow credentials, into a state such as a lost majority. It checks
// what the commands report, and runs what they advise, except for advice with --host. List a new one in matrix.ts.
//
// A false "healthy" fails at once. After any other wrong answer the command is repeated for 45 seconds
// (RAFT_INSPECTOR_SCENARIO_RETRY_MS), because a busy machine can cause an election. RAFT_INSPECTOR_SCENARIO_LOG=1
// prints the commands.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import type { ApplyReport } from '../../src/engine/model/apply-report.ts';
import type { DoctorReport } from '../../src/engine/workflows/doctor/cluster/examine.ts';
import type { ClusterCertificates } from '../helpers/cluster-certificates.ts';
import { until } from '../helpers/lab.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { treeFingerprint } from '../helpers/tree-fingerprint.ts';
import { expiredValidity } from './cluster.ts';
import type { ScenarioId } from './matrix.ts';
import { type Answer, judged, type Truth } from './operator.ts';
import { type Handshake, handshake } from './trouble.ts';
import { allFail, checkOf, exits, healthy, namesIn, noLeader, oneDown, refuses, said, type Stage } from './truths.ts';

export interface Scene extends Stage {
  readonly certificates: ClusterCertificates;
}

/** It begins with three healthy members. Whatever it leaves stopped is started afterwards. */
export type Scenario = (scene: Scene) => Promise<void>;

const MEMBERS = [0, 1, 2];
const KEY = 'raft-inspector/scenario';

async function leaderOf({ cluster }: Stage): Promise<number> {
  return (
    await until('a leader', async () => {
      const at = await cluster.leader();
      return at === null ? null : { at };
    })
  ).at;
}

/** Names the endpoint of this member first, where its failure is in the way most. */
function nameFirst({ cluster, operator }: Stage, at: number): void {
  operator.endpoints = [...cluster.endpoints.slice(at), ...cluster.endpoints.slice(0, at)];
}

async function aFollower(stage: Stage): Promise<number> {
  const at = ((await leaderOf(stage)) + 1) % 3;
  nameFirst(stage, at);
  return at;
}

/** Waits until a server meets a client in this way. */
async function confirm({ certificates }: Scene, endpoint: string, wanted: Handshake): Promise<void> {
  const client = await certificates.client('witness');
  const withinMs = wanted === 'silent' ? 300 : undefined;
  await until(`${endpoint} to be ${wanted}`, async () => (await handshake(endpoint, client, withinMs)) === wanted);
}

/** From now on, no command may call these members healthy. */
function noteDown({ cluster, operator }: Stage, members: readonly number[], how: string): void {
  const down = members.map((at) => cluster.names[at] ?? '');
  operator.trouble = { what: `these members are ${how}: ${down.join(', ')}`, down };
}

async function kill(stage: Scene, ...members: number[]): Promise<void> {
  await Promise.all(members.map((at) => stage.cluster.kill(at)));
  for (const at of members) await confirm(stage, stage.cluster.endpoints[at] ?? '', 'refused');
  noteDown(stage, members, 'dead');
}

async function seal(stage: Scene, ...members: number[]): Promise<void> {
  await Promise.all(members.map(async (at) => stage.cluster.seal?.(at)));
  noteDown(stage, members, 'sealed');
}

/** Waits until the servers admit that they have no leader. From then on, no command may name one. */
async function confirmNoLeader({ cluster, operator }: Stage): Promise<void> {
  await until('the loss of the leader', async () => (await cluster.leader()) === null);
  operator.trouble = { ...operator.trouble, what: 'the servers have no leader', hasNoLeader: true };
}

/** Does what the tool asks for in words: it brings back the members that are down. */
export async function bringBack(stage: Stage, members = MEMBERS.filter((at) => !stage.cluster.isRunning(at))) {
  stage.operator.trouble = null;
  await Promise.all(members.map((at) => stage.cluster.restart(at)));
  await stage.operator.settle(healthy(stage));
}

async function halfUpgraded(stage: Scene): Promise<void> {
  const { cluster, operator } = stage;
  const first = await aFollower(stage);
  await cluster.restart(first);
  await confirm(stage, cluster.endpoints[first] ?? '', 'valid');
  operator.trouble = { what: 'the members run two versions' };
  const truth: Truth = {
    ...healthy(stage),
    'member list'(answer: Answer<MemberList>) {
      exits(answer, 0);
      assert.deepEqual(
        namesIn(answer.data, ({ role, version }) => role === 'voter' && version !== null),
        cluster.names,
      );
      assert.deepEqual(
        namesIn(answer.data, ({ version }) => version === cluster.version),
        [cluster.names[first]],
      );
    },
    doctor(answer: Answer<DoctorReport>) {
      exits(answer, 3);
      assert.deepEqual(
        answer.data.checks.filter(({ ok }) => ok === false).map(({ name }) => name),
        ['version'],
      );
      assert.ok(checkOf(answer, 'version')?.detail.includes(cluster.version));
    },
  };
  await operator.examine(truth);

  operator.trouble = null;
  const agent = await RestartAgent.start((name) => cluster.restart(cluster.names.indexOf(name)));
  try {
    // Vault has no place for the key of the lock, and the narrow tokens of the others may not write it.
    operator.planFlags = ['--hook-restart', agent.hook(), '--soak', '0s', '--override', 'no-lock'];
    await operator.follow(await operator.expect('upgrade plan', truth), healthy(stage), { executes: true });
    assert.deepEqual(agent.restarts.toSorted(), cluster.names.toSpliced(first, 1));
  } finally {
    agent.end();
  }
  await cluster.afterUpgrade?.();
}

async function wrongRights(stage: Scene): Promise<void> {
  const { cluster, operator } = stage;
  const refusal = allFail(stage, (answer) => {
    refuses(answer, 'not-authorized');
    assert.match(answer.error?.hint ?? '', new RegExp(`${cluster.variable}|--token-file`));
  });
  for (const secret of [null, 'nobody:wrong']) {
    await judged(() => operator.look('snapshot save', secret), refusal['snapshot save']);
    if (cluster.guardsMemberList) await judged(() => operator.look('member list', secret), refusal['member list']);
  }
}

async function keys({ operator }: Scene): Promise<void> {
  await judged(
    () => operator.run('kv', 'put', KEY, 'kept'),
    (answer) => exits(answer, 0),
  );
  assert.equal((await operator.run<{ value: string }>('kv', 'get', KEY)).data.value, 'kept');
  exits(await operator.run('kv', 'delete', KEY), 0);
  assert.notEqual((await operator.run('kv', 'get', KEY, '--must-exist')).exit.code, 0);
}

async function stepdown(stage: Scene): Promise<void> {
  const before = await leaderOf(stage);
  const preview = await judged(
    () => stage.operator.run('leader', 'stepdown'),
    (answer) => exits(answer, 0),
  );
  await stage.operator.follow(preview, healthy(stage), { executes: true });
  assert.notEqual(await leaderOf(stage), before);
}

async function memberDown(stage: Scene): Promise<void> {
  const ill = await leaderOf(stage);
  nameFirst(stage, ill);
  await kill(stage, ill);
  // The servers need a while to notice. Until then, the tool may be unsure, but it may not call the cluster well.
  for (const look of ['member list', 'doctor'] as const) exits(await stage.operator.look(look), 3, 6, 11);
  await stage.operator.examine(oneDown(stage, ill), { ill });
}

/** A frozen server keeps its ports open, and its leader needs a while to miss it. */
async function memberFrozen(stage: Scene): Promise<void> {
  const { cluster, operator } = stage;
  const leader = await leaderOf(stage);
  const ill = (leader + 1) % 3;
  const pid = cluster.pid(ill) ?? assert.fail('the member has no process');
  process.kill(pid, 'SIGSTOP');
  try {
    await confirm(stage, cluster.endpoints[ill] ?? '', 'silent');
    noteDown(stage, [ill], 'frozen');
    operator.endpoints = cluster.endpoints.slice(leader, leader + 1);
    for (const look of ['member list', 'doctor'] as const) exits(await operator.look(look), 3, 6, 11);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
}

/** A member that is down is no reason for a recovery, which would split the cluster. */
async function needlessRecovery(stage: Scene): Promise<void> {
  const { cluster, operator } = stage;
  const down = await aFollower(stage);
  await kill(stage, down);
  const directory = cluster.directory(down);
  const before = treeFingerprint(directory, 'bytes');
  const recover = <T>(...words: string[]) => operator.type<T>(['recover', ...words]);
  const refused = (rule: string, ...words: string[]) =>
    judged(
      () => recover(...words),
      (answer) => refuses(answer, rule),
    );

  // The shortest commands have no certificate and no endpoint.
  const { error } = await refused('others-unidentified', 'bootstrap', directory, '--execute');
  assert.match(`${error?.message} ${error?.hint}`, /--cacert[^]*--override others-unidentified/);
  exits(await recover('plan', directory), 0);
  await refused('others-unidentified', 'apply', '--execute');
  // A key that does not belong to the certificate must not make the others look silent.
  fs.writeFileSync(operator.file('other.key'), (await stage.certificates.client('other')).key, { mode: 0o600 });
  const mismatched = await recover('apply', '--execute', ...operator.connection.slice(2, -1), 'other.key');
  assert.match(said(mismatched), /others-unidentified/);

  // The flags that the refusal names identify the members, and then no override helps.
  const lifted = ['--override', 'others-unidentified'];
  await refused('others-alive', 'apply', '--execute', ...operator.connection, ...lifted);
  await refused('others-alive', 'bootstrap', directory, '--execute', ...operator.connection, ...lifted);
  const preview = await recover<ApplyReport>('apply', ...lifted);
  assert.deepEqual([preview.exit.code, preview.data.refusals], [0, []]);
  assert.deepEqual(treeFingerprint(directory, 'bytes'), before);
  assert.ok(!fs.existsSync(`${directory}.ri`), 'a recovery was begun');
}

async function majorityDown(stage: Scene): Promise<void> {
  const ill = await leaderOf(stage);
  nameFirst(stage, ill);
  await kill(stage, ill, (ill + 1) % 3);
  // The survivor still believes in its leader for a moment.
  exits(await stage.operator.look('member list'), 3, 6, 11);
  await confirmNoLeader(stage);
  await stage.operator.examine(noLeader(stage), { ill });
  await stage.operator.detect(noLeader(stage));
}

async function allDown(stage: Scene): Promise<void> {
  await kill(stage, ...MEMBERS);
  const truth = allFail(stage, (answer) => {
    exits(answer, 6);
    if (answer.command === 'doctor')
      assert.match(answer.error?.message ?? '', /^no member answers: (?:\S+ refuses connections(?:; )?){3}$/);
  });
  await stage.operator.examine(truth);
}

async function oneSealed(stage: Scene): Promise<void> {
  const ill = await aFollower(stage);
  await seal(stage, ill);
  await stage.operator.examine(oneDown(stage, ill, /sealed/), { ill });
  await bringBack(stage, [ill]);
}

async function allSealed(stage: Scene): Promise<void> {
  await seal(stage, ...MEMBERS);
  await confirmNoLeader(stage);
  await stage.operator.examine(noLeader(stage, /sealed/));
  await bringBack(stage, MEMBERS);
}

async function twoClusters(stage: Scene): Promise<void> {
  const { cluster, operator } = stage;
  // The other rule names only an endpoint that differs from the first to answer.
  const isSymmetric = cluster.strangerRule === 'mixed-clusters';
  const stranger = await cluster.startStranger();
  try {
    await confirm(stage, stranger.endpoint, 'valid');
    operator.trouble = { what: 'the endpoints belong to two clusters' };
    const truth = allFail(stage, (answer) => {
      refuses(answer, cluster.strangerRule);
      const named = operator.endpoints.filter((endpoint) => answer.error?.message.includes(endpoint));
      if (isSymmetric) assert.deepEqual(named, operator.endpoints);
      else assert.ok(named.length > 0, 'it names no endpoint');
    });
    const messages: unknown[] = [];
    for (const endpoints of [
      [stranger.endpoint, ...cluster.endpoints],
      [...cluster.endpoints, stranger.endpoint],
    ]) {
      operator.endpoints = endpoints;
      await operator.examine(truth);
      await judged(() => operator.run('doctor', 'join', '127.0.0.1:1'), truth.doctor);
      messages.push((await operator.expect('member list', truth)).error?.message);
    }
    if (isSymmetric) assert.equal(messages[0], messages[1], 'the order of the endpoints matters');
  } finally {
    await stranger.end();
  }
}

async function memberCertificate(stage: Scene): Promise<void> {
  const { cluster, operator } = stage;
  const ill = await aFollower(stage);
  await cluster.expire(ill);
  await confirm(stage, cluster.endpoints[ill] ?? '', 'expired');
  operator.trouble = { what: `the certificate of ${cluster.names[ill]} has expired` };
  // Open connections outlive a certificate, so the leader may or may not count the member as healthy.
  const namesIt = (answer: Answer): void => {
    exits(answer, 3, 11);
    assert.match(said(answer), /expired/i);
  };
  try {
    await operator.examine(
      {
        ...healthy(stage),
        'member list'(answer: Answer<MemberList>) {
          namesIt(answer);
          const others = namesIn(answer.data, ({ name, healthy }) => healthy && name !== cluster.names[ill]);
          assert.deepEqual(others, cluster.names.toSpliced(ill, 1));
        },
        doctor: namesIt,
        'upgrade plan': (answer) => (answer.exit.code === 4 ? refuses(answer, 'member-down') : namesIt(answer)),
      },
      { ill },
    );
  } finally {
    await cluster.renew(ill);
  }
}

async function ownCertificate(stage: Scene): Promise<void> {
  stage.operator.useCertificate(await stage.certificates.client('operator', expiredValidity()));
  stage.operator.trouble = { what: "the operator's certificate has expired" };
  const truth = allFail(stage, (answer) => {
    exits(answer, 2, 4, 6);
    assert.match(answer.error?.message ?? '', /expired/i);
  });
  await stage.operator.examine(truth);
}

async function removed(stage: Scene): Promise<void> {
  const { cluster, operator } = stage;
  const gone = await aFollower(stage);
  const [name = '', others] = [cluster.names[gone], cluster.names.toSpliced(gone, 1)];
  const { rejoins } = cluster;
  if (rejoins) {
    const { clusterId } = (await operator.expect('member list', healthy(stage))).data as MemberList;
    const remove = () => operator.run('member', 'remove', name, '--execute', '--confirm', clusterId);
    await judged(remove, (answer) => refuses(answer, 'still-running'));
  }
  await kill(stage, gone);
  await operator.settle(oneDown(stage, gone));
  operator.trouble = null;

  const listsTwo = (answer: Answer<MemberList>): void => {
    assert.deepEqual(
      namesIn(answer.data, ({ healthy }) => healthy),
      others,
    );
    assert.deepEqual([answer.data.members.length, answer.data.failuresTolerated], [2, 0]);
  };
  /** `codes`: 11 while the endpoint of the removed member is still named. */
  const twoLeft = (...codes: number[]): Truth => ({
    ...healthy(stage),
    'member list'(answer) {
      exits(answer, ...codes);
      listsTwo(answer);
    },
    doctor(answer: Answer<DoctorReport>) {
      exits(answer, ...codes);
      assert.deepEqual([checkOf(answer, 'leader')?.ok, checkOf(answer, 'members')?.ok], [true, true]);
    },
    'upgrade plan'(answer: Answer<MemberList>) {
      exits(answer, ...codes);
      assert.deepEqual(
        namesIn(answer.data, () => true),
        others,
      );
    },
  });
  const preview = await judged(
    () => operator.run('member', 'remove', name),
    (answer) => exits(answer, 0),
  );
  await operator.follow(preview, twoLeft(11), { executes: true });

  // Its service manager starts it again, on the data that still calls it a member.
  if (!rejoins) await cluster.startRemoved(gone);
  // If it stays up and says which cluster it is of, its endpoint has been read.
  await operator.examine(cluster.isRunning(gone) ? twoLeft(0, 11) : twoLeft(11), { ill: gone });
  // The advice is to leave its endpoint out.
  operator.endpoints = cluster.endpoints.toSpliced(gone, 1);
  for (const look of ['member list', 'doctor'] as const) await operator.expect(look, twoLeft(0));
}

export const SCENARIOS: Readonly<Record<ScenarioId, Scenario>> = {
  'half-upgraded': halfUpgraded,
  healthy: (stage) => stage.operator.examine(healthy(stage)),
  detection: (stage) => stage.operator.detect(healthy(stage)),
  'wrong-rights': wrongRights,
  keys,
  stepdown,
  'member-down': memberDown,
  'member-frozen': memberFrozen,
  'needless-recovery': needlessRecovery,
  'majority-down': majorityDown,
  'all-down': allDown,
  'one-sealed': oneSealed,
  'all-sealed': allSealed,
  'two-clusters': twoClusters,
  'member-certificate': memberCertificate,
  'own-certificate': ownCertificate,
  removed,
};

/** What the tool has to answer where the table has a gap. A state that a product cannot be in has no entry. */
export const REFUSALS: Readonly<Partial<Record<ScenarioId, Scenario>>> = {
  async keys({ operator }) {
    const answer = await operator.run('kv', 'get', KEY);
    exits(answer, 2);
    assert.match(answer.error?.message ?? '', /has no key-value store/);
  },
  async stepdown({ operator }) {
    const { error } = await judged(
      () => operator.run('leader', 'stepdown', '--execute'),
      (answer) => refuses(answer, 'not-supported'),
    );
    assert.match(error?.message ?? '', /1\.8\.\d+ cannot hand over the leadership; 1\.15 and newer can/);
  },
};
