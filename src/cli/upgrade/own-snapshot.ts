// The commands that give an upgrade the snapshot that it cannot take itself.
import { RefusedError } from '../../engine/errors.ts';
import { type Command, command, type ConnectionFlags, type ToolCommand } from '../../engine/model/command.ts';
import { madeAt } from '../../engine/workflows/runbook/words.ts';

/** The command that saves the snapshot before an upgrade, and its file. A snapshot is never overwritten. */
export function saveBefore(to: string, connection: ConnectionFlags): { save: Command; file: string } {
  const file = `before-${to}-${madeAt(new Date())}.snap`;
  return { save: command('snapshot save', [], { o: file, ...connection }), file };
}

/** Returns the commands that save a snapshot and go on with it, or null if none of the errors asks for one. */
export function supplySnapshot(
  errors: readonly unknown[],
  again: ToolCommand,
  to: string,
  connection: ConnectionFlags,
): Command[] | null {
  if (!errors.some((error) => error instanceof RefusedError && error.rule === 'no-snapshot')) return null;
  const { save, file } = saveBefore(to, connection);
  return [save, { ...again, flags: { ...again.flags, snapshot: file } }];
}
