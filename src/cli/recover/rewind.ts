// The commands and refusals that `recover run` prints only for a rewind or a replay.
import { RefusedError } from '../../engine/errors.ts';
import { command, placeholder, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import type { RestoreTarget, RunReport } from '../../engine/model/run-report.ts';
import { DOUBTS } from '../../engine/operations/replay/proof.ts';
import { productNamed } from '../../engine/products/index.ts';
import { liveFlags } from '../cluster/live-flags.ts';
import { repoRestoreFlags, targetFlags } from '../data/flags.ts';
import { givenFlags, type Values, withJoinedLists } from '../flags/common.ts';
import { withPartialResult } from '../frame/failure.ts';

export const pointFlags = { before: targetFlags.before, until: targetFlags.until };

const { lab: _lab, ...clusterFlags } = liveFlags;
const sharedWithKeys = { ...repoRestoreFlags, ...pointFlags, ...clusterFlags };

/** The preview of the rewind, and that of `kv restore` if the product has it. */
export function waysPastServing(
  { hosts, product }: RunReport,
  shown: ToolCommand<'recover run'>,
  flags: Values<typeof sharedWithKeys>,
): ToolCommand[] {
  const rewind = withFlags(shown, { replace: [hosts.map(({ host }) => host).join(',')] });
  if (productNamed(product).data === null) return [rewind];
  const given = givenFlags(sharedWithKeys, withJoinedLists(flags));
  return [rewind, command('kv restore', [], { ...given, prefix: placeholder('prefix') })];
}

/** For a replay that is in doubt: the restore without the logs of the hosts, and the replay with its override. */
export function waysPastDoubt(
  rule: string,
  { hosts }: RunReport,
  shown: ToolCommand<'recover run'>,
  override: readonly string[],
): ToolCommand[] {
  if (!DOUBTS.some((each) => each === rule)) return [];
  const reached = hosts.filter(({ action }) => action !== 'missing').map(({ host }) => host);
  const anyway = withFlags(shown, { override: [...override, rule] });
  return rule === 'history-unproven' ? [withFlags(shown, { replace: [reached.join(',')] }), anyway] : [anyway];
}

export function withTarget(
  shown: ToolCommand<'recover run'>,
  { before, until, timeline }: RestoreTarget = {},
): ToolCommand<'recover run'> {
  return withFlags(shown, { before, until, timeline });
}

/** The word of a rewind that is over must not confirm the next one. @throws {RefusedError} `confirm-mismatch`. */
export function refuseStaleConfirmation(
  preview: RunReport,
  word: string,
  given: string | undefined,
  again: ToolCommand,
): void {
  if (preview.rewind === undefined || given === undefined || word.startsWith(given)) return;
  const refusal = new RefusedError(
    'confirm-mismatch',
    `--confirm ${given} does not confirm this rewind. ${preview.loss.lines.join(' ').replace(/\.$/, '')}`,
    'Nothing was changed. To accept this loss, run the command below',
  );
  throw withPartialResult(refusal, { data: preview, next: [again] });
}
