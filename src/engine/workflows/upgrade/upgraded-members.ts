// Health has a memory. A member that crashes and is started again by its supervisor looks healthy a moment later.
import { CheckFailedError } from '../../errors.ts';
import { type LiveMember, type MemberList, nameOf } from '../../live/member-list.ts';
import { showDuration } from '../../model/measure-words.ts';
import type { Presence } from '../../operations/restart/watch-presence.ts';
import { isSteady, noteSighting, type Sighting, UNSEEN } from './steadiness.ts';
import { isUnfinished, isUpgraded, type NewEvent, restartRecord } from './upgrade-journal.ts';
import type { Upgrade, UpgradeRun } from './upgrade-run.ts';

const LOOK_EVERY_MS = 2000;
/** A restart between two runs may have been the operator's, so the member is only watched for this long at most. */
const BETWEEN_RUNS_MS = 60_000;

/** Records that a member has gone wrong after its restart, and returns the error that ends the run. */
export function noteFault(
  { journal }: UpgradeRun,
  fault: Pick<NewEvent, 'member' | 'cause' | 'probationMs'>,
  detail: string,
  advice: string,
): CheckFailedError {
  journal.addFailure({ event: 'fault', ...fault, detail });
  return new CheckFailedError(
    detail,
    `${advice}. The same command then restarts this member first, and checks it again`,
  );
}

/** Watches the processes of the members that are done, and remembers how steady the cluster has been. */
export class UpgradedMembers {
  private readonly watched = new Map<string, { name: string; presence: Presence; sinceMs: number }>();
  private lookedAtMs = Number.NEGATIVE_INFINITY;
  private steadiness = UNSEEN;

  constructor(private readonly upgrade: Upgrade) {}

  note(seen: Sighting): void {
    this.steadiness = noteSighting(this.steadiness, seen, this.upgrade.run.nowMs());
  }

  isSteady(periodMs: number): boolean {
    return isSteady(this.steadiness, periodMs, this.upgrade.run.nowMs());
  }

  /** Returns the process of the member, if its host names it. */
  async watch(member: LiveMember, list: MemberList): Promise<string | undefined> {
    const { run } = this.upgrade;
    this.forget(member.id);
    const presence = await run.watchUpgraded?.(member, list, null);
    if (presence) this.watched.set(member.id, { name: nameOf(list, member.id), presence, sinceMs: run.nowMs() });
    return presence?.process;
  }

  /** Adds the members of earlier runs. Returns how long they have to be watched, because one has been restarted since. */
  async resume(list: MemberList): Promise<number> {
    const { plan, run } = this.upgrade;
    const { events } = run.journal;
    const resumeOne = async (member: LiveMember): Promise<number> => {
      const done = restartRecord(member.id, events);
      if (this.watched.has(member.id)) return 0;
      // Somebody else has upgraded it, or a run whose record is out of reach.
      if (done === undefined) return plan.only === undefined ? this.watch(member, list).then(() => 0) : 0;
      const agoMs = Math.max(0, Date.now() - Date.parse(done.at));
      const presence = await run.watchUpgraded?.(member, list, { agoMs, uptimeMs: 0, process: done.process });
      if (presence === undefined) return 0;
      this.watched.set(member.id, { name: nameOf(list, member.id), presence, sinceMs: run.nowMs() - agoMs });
      if ((await presence.sign()) !== 'restarted') return 0;
      await this.watch(member, list);
      return Math.max(plan.soakMs ?? 0, Math.min(2 * agoMs, BETWEEN_RUNS_MS));
    };
    const done = list.members.filter(
      (member) => member.healthy && isUpgraded(plan, member, events) && !isUnfinished(member, events),
    );
    return Math.max(0, ...(await Promise.all(done.map(resumeOne))));
  }

  /** For a polling loop. */
  async checkNowAndThen(): Promise<void> {
    if (this.upgrade.run.nowMs() - this.lookedAtMs >= LOOK_EVERY_MS) await this.check();
  }

  /** @throws {CheckFailedError} If one of them has ended or restarted unasked. */
  async check(): Promise<void> {
    const { plan, run } = this.upgrade;
    const all = [...this.watched];
    const signs = await Promise.all(all.map(([, { presence }]) => presence.sign()));
    this.lookedAtMs = run.nowMs();
    const faults = all
      .filter((_, at) => signs[at] === 'restarted')
      .map(([member, { name, sinceMs }]) => {
        const lastedMs = Math.round(run.nowMs() - sinceMs);
        const detail = `${name} has ended or restarted by itself, within ${showDuration(lastedMs)} of running ${plan.to}`;
        const fault = { member, cause: 'restarted', probationMs: Math.min(2 * lastedMs, run.restartMs) } as const;
        return noteFault(run, fault, detail, 'Read its log, and remove the cause');
      });
    if (faults[0] !== undefined) throw faults[0];
  }

  forget(id: string): void {
    this.watched.get(id)?.presence.close();
    this.watched.delete(id);
  }

  close(): void {
    for (const id of this.watched.keys()) this.forget(id);
  }
}
