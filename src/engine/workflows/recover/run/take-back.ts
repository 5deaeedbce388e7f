// The real server is the first to read the recovered data of a source that stayed on its host. If it ends on that, the original
// files go back, and the next command fetches and judges all of them.
import { assessMember } from '../../../cluster/disks/verdict.ts';
import { findWrites } from '../../../cluster/history.ts';
import { CheckFailedError, InspectorError, RefusedError, UnreachableError } from '../../../errors.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import { journalsOf, undoDataChange } from '../../../sites/data.ts';
import { listData } from '../../../sites/data/listing.ts';
import { HostError } from '../../../sites/host.ts';
import { undoSettingsChange } from '../../../sites/platforms.ts';
import { ServerEndedError } from '../../../operations/restart/start-server.ts';
import { takeBlockBack } from './block-voters.ts';
import { disksOf } from './disks.ts';
import { servesOnCopy } from './rehearsal.ts';
import { undoRunCommand } from './run-case.ts';
import type { Steps } from './steps.ts';
import type { SurveyedHost } from './survey.ts';

/** Takes a failed start back if the server is proven to have accepted no write. Returns the error to report. */
export async function takeBackStart(
  steps: Steps,
  source: SurveyedHost,
  { changeId, plan }: { readonly changeId: string; readonly plan: RecoveryPlan | null },
  error: unknown,
): Promise<unknown> {
  const { journal, options, gate } = steps;
  const { server, name } = source;
  const isRehearsed = journal.events.findLast(({ step }) => step === 'rehearse')?.status === 'done';
  const isRehearsal = journal.all('rebuild').at(-1)?.isRehearsedByStart === true;
  // After a rehearsal on a copy, the data is not the cause, and the next command only has to start the server.
  if (!(error instanceof InspectorError) || !hasEnded(error) || plan === null || isRehearsed) return error;
  if ((!isRehearsal && plan.partlyRead === undefined) || journal.sinceRebuild('serving').length > 0) return error;
  await steps.stop([source], { kind: 'idle', server, access: options.access });
  const isBegun = journalsOf(await listData(server.data), changeId).undo !== undefined;
  if (!isBegun && (await mayHoldWrites(steps, source, plan)))
    return Object.assign(error, {
      hint: `${error.hint}. It may have accepted writes, so the original files were not put back. If its data is the cause, undo the run, and repeat it with --no-data-on-hosts`,
      next: [...error.next, undoRunCommand(steps.runCase.directory)],
    });
  // A wrong setting must not cost the next command the fetching of all data.
  if (!isBegun && isRehearsal && (await servesOnCopy(steps, source, plan))) return error;
  journal.note({ event: 'taking-back' });
  await steps.take('take-back', source, () =>
    gate.overwrite(name, async () => {
      await undoDataChange(server.data, changeId);
      await undoSettingsChange(server, changeId);
      await takeBlockBack(steps, source);
      return 'the server accepted no write, and has its original files again';
    }),
  );
  const advice = `The original files are back on ${name}. The next run fetches and checks all of them, and chooses anew`;
  return Object.assign(error, { hint: `${error.hint}. ${advice}` });
}

/** A server that was not started, that is slow or that waits for its keys has shown nothing about its data. */
function hasEnded(error: InspectorError): boolean {
  const isOpen = [HostError, RefusedError, UnreachableError, CheckFailedError].some((kind) => error instanceof kind);
  return error instanceof ServerEndedError || !isOpen;
}

/** A server may end after its election, whose entries do not count. A log that cannot be read proves nothing. */
async function mayHoldWrites({ runCase, options }: Steps, source: SurveyedHost, { outcome }: RecoveryPlan) {
  const from = outcome.lastEntry.index + 1;
  const disk = await disksOf(runCase, options).readLog({ ...source, isRunning: false }, from);
  if (disk.reading === null || disk.reading.report.damage.some(({ tail }) => (tail?.index ?? 0) >= from)) return true;
  // Damage may hide the end of the log, and with it any write.
  if (assessMember(disk.evidence.report, disk.evidence.findings).end === null) return true;
  const isHousekeeping = await source.server.product.recovery.loadHousekeepingTest?.();
  return findWrites(disk, from, isHousekeeping ?? (() => false)) !== null;
}
