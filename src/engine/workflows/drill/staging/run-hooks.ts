import path from 'node:path';
import { CheckFailedError } from '../../../errors.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import { hexNameFor } from '../../../model/file-names.ts';
import { oldReleaseError } from '../../../model/old-release.ts';
import { sleep } from '../../../system/wait.ts';
import { forgetCommand } from '../../../operations/steps/command-once.ts';
import type { Gate, Pass } from '../../../operations/change/gate.ts';
import {
  type HookCommands,
  type HookedMember,
  HookService,
  type HookVerb,
} from '../../../operations/restart/hook-service.ts';
import type { DrillJournal } from './drill-journal.ts';

export type Hooks = Required<Pick<HookCommands, 'stop' | 'start'>>;

const HOOK_MS = 5 * 60_000;
const ATTEMPTS = 3;
const RESTART_PAUSE_MS = 2000;

/** The service of a member, whose commands keep their state beside the journal. */
export function hookService(
  journal: DrillJournal,
  member: HookedMember,
  commands: HookCommands,
  cwd = process.cwd(),
  cluster: LiveCluster | null = null,
): HookService {
  const stateFile = (verb: HookVerb): string => commandFile(journal, verb, member);
  return new HookService({ member, commands, cwd, stateFile, timeoutMs: HOOK_MS, cluster });
}

/** The member is recorded as stopped before the command starts. @throws {CheckFailedError} When the command fails. */
export async function runStopHook(
  journal: DrillJournal,
  member: HookedMember,
  hooks: Hooks,
  pass: Pass,
): Promise<void> {
  const fileName = hexNameFor(member.id);
  for (const verb of ['stop', 'start']) forgetCommand(path.join(journal.directory, `${verb}-${fileName}`));
  journal.add({ event: 'stop', member, start: hooks.start, cwd: process.cwd(), fileName });
  const file = path.resolve(commandFile(journal, 'stop', member));
  await pass.stop({ hook: { memberId: member.id, file, timeoutMs: HOOK_MS } });
}

/**
 * Starts a member with the command that was recorded when it was stopped, and retries a few times.
 * @param other A command to try if the recorded one fails, since the operator may have corrected it.
 * @throws {CheckFailedError} When every attempt fails.
 */
export async function runStartHook(
  journal: DrillJournal,
  member: HookedMember,
  gate: Gate,
  other?: string,
): Promise<void> {
  const down = journal.stoppedByHooks().find((stopped) => stopped.member.id === member.id);
  if (down === undefined) return;
  let service = hookService(journal, member, { start: down.start }, down.cwd);
  if (other !== undefined && other !== down.start) {
    // The recorded command may not even start, if its working directory is gone.
    const [first] = await Promise.allSettled([gate.start(member.name, service)]);
    if (first.status === 'fulfilled') return journal.noteStarted(member);
    service = hookService(journal, member, { start: other });
  }
  for (let attempt = 1; ; attempt += 1) {
    try {
      await gate.start(member.name, service);
      return journal.noteStarted(member);
    } catch (error) {
      const isHanging = service.stateOf('start').state === 'running';
      if (!(error instanceof CheckFailedError) || isHanging || attempt === ATTEMPTS) throw error;
      await sleep(RESTART_PAUSE_MS);
    }
  }
}

/** Records that the member is still down although its start command succeeded, so that the next run starts it. */
export function noteStillDown(journal: DrillJournal, member: HookedMember): void {
  const last = journal.events.findLast(({ event, member: other }) => event === 'stop' && other?.id === member.id);
  if (last === undefined) return;
  const { at: _at, planId: _planId, ...stop } = last;
  forgetCommand(commandFile(journal, 'start', member));
  journal.add(stop);
}

function commandFile(journal: DrillJournal, verb: HookVerb, { id }: HookedMember): string {
  const stop = journal.events.findLast(({ event, member }) => event === 'stop' && member?.id === id);
  if (stop !== undefined && stop.fileName === undefined) throw oldReleaseError('the interrupted drill');
  return path.join(journal.directory, `${verb}-${hexNameFor(id)}`);
}
