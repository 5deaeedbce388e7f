// Gives `systemctl start` its answer. A start that fails ends the process, and systemd then starts it again.
import { InspectorError, UsageError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import { printable } from '../../../model/control-characters.ts';
import { type Clock, REAL_CLOCK } from '../../../system/wait.ts';
import type { Protector } from './protector.ts';
import type { ShipperUnit } from './unit.ts';

/** Long enough for an election, or for the restart of a server. */
const PATIENCE_MS = 15_000;
const LOOK_MS = 250;

type Starting = Pick<Protector, 'isReady' | 'lastFailure'> & { readonly store: { readonly location: string } };

export function describeFailure(error: unknown): string {
  const cause = error instanceof Error ? error.message : String(error);
  const hint = error instanceof InspectorError && error.hint !== '' ? `. ${error.hint}` : '';
  return printable(`Cannot ship: ${cause}${hint}`.replaceAll('\n', ' '));
}

/**
 * Tells systemd when the shipper is ready. An attempt that is under way is never cut short, because a first snapshot can
 * take hours.
 * @throws {InspectorError} The failure of an attempt, once they have failed for some time.
 */
export async function watchStart(
  shipper: Starting,
  unit: Pick<ShipperUnit, 'notify'>,
  ended: AbortSignal,
  { nowMs, pause }: Clock = REAL_CLOCK,
): Promise<void> {
  await unit.notify('Connecting, and storing a snapshot if the repository needs one');
  let seen: Starting['lastFailure'] = null;
  let failingSince: number | null = null;
  for (; !shipper.isReady; await pause(LOOK_MS)) {
    if (ended.aborted) return;
    const { lastFailure } = shipper;
    if (lastFailure === null || lastFailure === seen) continue;
    if (nowMs() - (failingSince ??= nowMs()) >= PATIENCE_MS) throw lastFailure.error;
    seen = lastFailure;
    await unit.notify(describeFailure(lastFailure.error));
  }
  const status = `Started. For the state of the backup: ${commandText('doctor', [], { repo: shipper.store.location })}`;
  if (await unit.notify(status, '--ready')) return;
  throw new UsageError('systemd-notify could not report the start', 'Check that the unit has NotifyAccess=all');
}
