// A stand-in for the scenarios of `drill run`, without their clients and reports. `DrillHosts` takes every step.
import { openHosts } from '../../../src/cli/flags/hosts.ts';
import type { Answer } from '../../../src/cli/frame/base-command.ts';
import { RefusedError } from '../../../src/engine/errors.ts';
import { unlessFailed } from '../../../src/engine/live/failures.ts';
import { type MemberList, memberNamed } from '../../../src/engine/live/member-list.ts';
import type { Permit } from '../../../src/engine/operations/change/gate.ts';
import { confirmMembers, DrillHosts } from '../../../src/engine/workflows/drill/staging/drill-hosts.ts';
import { DrillJournal } from '../../../src/engine/workflows/drill/staging/drill-journal.ts';
import { stage } from './current.ts';
import { flagIn } from './terminal.ts';

export async function typeDrill(words: readonly string[]): Promise<Answer<unknown>> {
  const opened = await openHosts({ host: [flagIn(words, '--host')] } as never);
  const journal = new DrillJournal('drills', 'hosts');
  const hosts = await DrillHosts.open({ ...opened!, tool: '' }, journal);
  try {
    await hosts.finishEarlier(() => {});
    if (!(await hosts.isHealthy())) throw new RefusedError('member-down', 'a drill needs a healthy cluster', '');
    const list = await confirmMembers(hosts.servers, opened!.access, true);
    const runId = `drill-${stage().trail.length}`;
    await hosts.claim(runId, words[2]!, list);
    journal.add({ event: 'begin', runId, hosts: opened!.hosts.map(({ name }) => name) });
    await (words.includes('quorum-loss') ? loseQuorum(hosts, list, runId) : loseLeader(hosts, list)).catch(
      async (error: unknown) => {
        await unlessFailed(hosts.putBack());
        throw error;
      },
    );
    return { data: { changed: true }, screen: () => [] };
  } finally {
    await hosts.release();
    journal.close();
  }
}

async function kill(hosts: DrillHosts, names: readonly string[], permit: Permit): Promise<void> {
  const passes = await hosts.gate.admit(names.map((name) => ({ name, service: hosts.service(name), permit })));
  await Promise.all(names.map((name, at) => hosts.stopMember(name, passes[at]!, true)));
}

async function loseLeader(hosts: DrillHosts, { members }: MemberList): Promise<void> {
  const { name } = members.find(({ isLeader }) => isLeader) ?? members[0]!;
  const memberIn = (list: MemberList) => memberNamed(list, name);
  await hosts.live((cluster) => kill(hosts, [name], { kind: 'spare', cluster, memberIn }));
  await hosts.startMember(name);
  await hosts.settle();
}

async function loseQuorum(hosts: DrillHosts, { members, quorum }: MemberList, runId: string): Promise<void> {
  const names = stage()
    .chance.shuffled(members.map(({ name }) => name))
    .slice(0, quorum);
  await kill(hosts, names, { kind: 'drill-fault' });
  for (const name of names) await hosts.setAside(name, runId);
  await hosts.recover(runId, undefined);
}
