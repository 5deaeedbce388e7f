// `doctor` in the simulated world. It observes and diagnoses with the shipped code. Its checks of hosts are stand-ins.
import { ClusterAnswers } from '../../../src/engine/cluster/answers.ts';
import { findStateDifference } from '../../../src/engine/cluster/compare-states.ts';
import { findExpectedMember } from '../../../src/engine/cluster/identify.ts';
import { judgeSituation } from '../../../src/engine/cluster/judge-situation.ts';
import { type Health, judgeHealth } from '../../../src/engine/cluster/verdicts.ts';
import type { ClusterView } from '../../../src/engine/cluster/view.ts';
import type { MemberList } from '../../../src/engine/live/member-list.ts';
import * as causes from '../../../src/engine/model/causes.ts';
import { command } from '../../../src/engine/model/command.ts';
import { wrong } from '../../../src/engine/model/doctor-check.ts';
import type { Cause } from '../../../src/engine/model/troubles.ts';
import { logRules } from '../../../src/engine/products/etcd/log-messages.ts';
import { productNamed } from '../../../src/engine/products/index.ts';
import { checkWorkload } from '../../../src/engine/workflows/doctor/cluster/workload-checks.ts';
import { diagnose, type Verdict } from '../../../src/engine/workflows/doctor/diagnose/diagnose.ts';
import { findCourse, type HostFindings } from '../../../src/engine/workflows/doctor/diagnose/facts.ts';
import { scanLastRun } from '../../../src/engine/workflows/doctor/log/last-run.ts';
import { connect, listMembers, observeWorld, probesOf } from './present.ts';
import { lastOf, type Machine, type World } from './world.ts';

export async function runDoctor(world: World): Promise<Verdict> {
  const product = productNamed(world.product);
  const view = await observeWorld(world, 'diagnosis');
  const situation = await judgeSituation(view, product, new ClusterAnswers(view.hosts, product, probesOf(world)));
  const [leader, rival] = seenLeaders(world);
  const list = leader === undefined || rival !== undefined ? null : listMembers(world, leader);
  const { workload } = view;
  const hostFindings = world.machines
    .filter(({ pod }) => pod !== 'scaled-away')
    .map((machine) => ({
      ...examineHost(world, machine, view, list),
      course: findCourse(situation, machine.name),
      pod: workload?.pods.find(({ name }) => name === machine.name),
    }));
  const voters = list?.members ?? world.founders.map(({ id }) => ({ id, name: null, addresses: [] }));
  const cause = await findClusterFault(world);
  const recover = command('recover run');
  return diagnose({
    list,
    cluster: { fault: cause && { cause, evidence: [] }, next: [] },
    hostFindings,
    situation,
    recover,
    ofWorkload: workload === undefined ? [] : checkWorkload(workload, voters),
  });
}

/** The leaders that a server within reach follows. */
function seenLeaders({ leaders, reachable }: World): Machine[] {
  return leaders.filter((each) => reachable.some(({ leader }) => leader === each));
}

async function findClusterFault(world: World): Promise<Cause | null> {
  const [leader, rival] = seenLeaders(world);
  if (leader === undefined) return causes.NO_LEADER;
  if (rival !== undefined) return causes.OTHER_CLUSTER;
  const { verdict } = await checkHealth(world, leader);
  return { healthy: null, degraded: causes.MEMBER_DOWN, diverged: causes.DIVERGED }[verdict];
}

async function checkHealth(world: World, leader: Machine): Promise<Health> {
  const list = listMembers(world, leader);
  return judgeHealth(list, await findStateDifference(connect(world, leader), list));
}

function examineHost(
  world: World,
  machine: Machine,
  { hosts }: ClusterView<Machine>,
  list: MemberList | null,
): HostFindings {
  const { name, disk, isRunning, lastWords } = machine;
  const host = hosts.find(({ server }) => server === machine);
  const plain = { host: name, checks: [], brokenLinks: [], site: null, restart: null, unseal: null };
  if (host === undefined)
    return { ...plain, member: undefined, server: null, obstacle: 'unreachable', isBlank: false, data: null };
  const lastRun = scanLastRun(lastWords, logRules, isRunning ? 'listening' : 'stopped');
  const isApart = world.machines.some(
    (other) => other !== machine && other.isRunning && (other.isCut || machine.isCut),
  );
  return {
    ...plain,
    member: findExpectedMember(list?.members ?? [], host, hosts),
    server: { isRunning, state: host.state, lastRun, block: null, suspendedPid: null, mounts: null },
    obstacle: null,
    checks: disk?.damage == null ? [] : [wrong('data', 'it is damaged', '')],
    brokenLinks: isApart && machine.leader === null ? ['a connection gets no answer'] : [],
    isBlank: disk === null || (disk.damage === null && lastOf(disk).index === 0),
    data: disk && { clusterId: world.isEtcd ? disk.clusterId : null, memberId: disk.memberId, confState: null },
  };
}
