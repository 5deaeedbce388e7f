// What a member has to show after its restart, before the next one may follow.
import { CheckFailedError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import { showList } from '../../model/measure-words.ts';
import { operatorCheck } from '../../operations/rehearse/verify.ts';
import { splitAddress } from '../../system/route.ts';
import { waitUntil } from '../../system/wait.ts';
import { hookVariables } from './hooks.ts';
import { nextSoakMs } from './soak.ts';
import { addressesBefore, type NewEvent, probationOf } from './upgrade-journal.ts';
import type { Upgrade } from './upgrade-run.ts';
import { noteFault, type UpgradedMembers } from './upgraded-members.ts';
import { waitForReplication, waitUntilStable } from './waits.ts';

const ASK_MS = 5000;
/** A server may open its port for clients a moment after it has joined its peers. */
const LISTENER_MS = 10_000;

/** The addresses at which a member takes clients now. */
export async function findOpenAddresses({ run }: Upgrade, member: LiveMember, list: MemberList): Promise<string[]> {
  const addresses = run.clients?.list(member, list) ?? [];
  const ends = await Promise.all(addresses.map(async (address) => run.clients?.reach(member.id, address)));
  return addresses.filter((_, at) => ends[at] === 'open');
}

/**
 * Checks a member that is back, lets it soak, and records it as upgraded.
 * @throws {CheckFailedError} If it has gone wrong.
 */
export async function verifyMember(
  upgrade: Upgrade,
  upgraded: UpgradedMembers,
  { member, list }: { readonly member: LiveMember; readonly list: MemberList },
  { gapMs, isObserved = true }: Pick<NewEvent, 'gapMs' | 'isObserved'>,
): Promise<void> {
  const { plan, run } = upgrade;
  const { id } = member;
  const name = nameOf(list, id);
  const [process] = await Promise.all([upgraded.watch(member, list), checkAddresses(upgrade, member, list)]);
  await run.gate.confirmLock();
  await waitForReplication(upgrade, member, name);
  const { checkCommands = [] } = plan;
  const { events } = run.journal;
  const watchMs = Math.max(nextSoakMs(plan, events), probationOf(id, events));
  if (watchMs > 0 || checkCommands.length > 0) await waitUntilStable(upgrade, { upgraded, watchMs, subject: id });
  // The wait looks at the processes only now and then, and a soak must not end on a member that has just crashed.
  if (watchMs > 0) await upgraded.check();
  for (const command of checkCommands) {
    await run.gate.confirmLock();
    run.progress(`checking ${name}`);
    const env = hookVariables(plan, { id, name, version: plan.from }, run.hosts);
    const { ok, detail } = await operatorCheck(command, { timeoutMs: run.restartMs, env });
    if (ok === true) continue;
    await upgraded.check();
    throw noteFault(run, { member: id, cause: 'check' }, `after the restart of ${name}, ${detail}`, 'Remove the cause');
  }
  run.journal.add({
    event: 'upgraded',
    member: id,
    isObserved,
    ...(gapMs !== undefined && { gapMs }),
    ...(process && { process }),
  });
  run.onDone(name, gapMs ?? null, isObserved);
}

/** Runs the operator's checks on a cluster that has the version already. @throws {CheckFailedError} */
export async function checkFinished(
  commands: readonly string[],
  list: MemberList,
  to: string,
  timeoutMs: number,
): Promise<void> {
  for (const member of list.members)
    for (const command of commands) {
      const name = nameOf(list, member.id);
      const env = hookVariables({ from: to, to }, { ...member, name });
      const { ok, detail } = await operatorCheck(command, { timeoutMs, env });
      if (ok !== true)
        throw new CheckFailedError(`all members run ${to}, and for ${name}, ${detail}`, 'Remove the cause');
    }
}

/** The addresses that still have to take clients. A member may advertise new ones, and a container may get another address. */
export function listExpected(
  before: readonly string[],
  now: readonly string[],
  isAdvertised: boolean,
): readonly string[] {
  const kept = before.filter((address) => now.includes(address));
  if (kept.length > 0 || before.length === 0) return kept;
  const isOnSameHost = now.some((a) => before.some((b) => splitAddress(a).host === splitAddress(b).host));
  return now.length > 0 && (isAdvertised || !isOnSameHost) ? now : before;
}

async function checkAddresses({ cluster, plan, run }: Upgrade, old: LiveMember, earlier: MemberList): Promise<void> {
  const { clients, journal } = run;
  const before = addressesBefore(old.id, journal.events) ?? [];
  if (clients === undefined || before.length === 0 || plan.overrides.includes('client-address')) return;
  let closed: readonly string[] = [];
  const areOpen = async (): Promise<boolean> => {
    const list = (await unlessFailed(cluster.memberList({ timeoutMs: ASK_MS }))) ?? earlier;
    const member = memberOf(list, old.id) ?? old;
    const expected = listExpected(before, clients.list(member, list), member.clientUrls !== undefined);
    const ends = await Promise.all(expected.map((address) => clients.reach(old.id, address)));
    closed = expected.filter((_, at) => ends[at] === 'closed' || ends[at] === 'silent');
    return closed.length === 0;
  };
  if (await waitUntil(areOpen, { timeoutMs: LISTENER_MS, intervalMs: 500, clock: run })) return;
  throw noteFault(
    run,
    { member: old.id, cause: 'address' },
    `${nameOf(earlier, old.id)} no longer takes clients at ${showList(closed)}`,
    'Correct the address at which it listens, or add --override client-address if the clients use another one',
  );
}
