import { UsageError } from '../../errors.ts';
import { MAX_ID_BYTES } from '../../model/raft.ts';
import type { AnyMachine } from '../machines/memory/machine.ts';
import type { NodeConfig } from './config.ts';
import { isBuiltIn } from '../../model/machine-names.ts';
import { importFile } from '../../system/import-file.ts';

const SHAPE =
  'A state machine is an object with name, apply and query, and with either snapshot and restore, or snapshotStream ' +
  'and restoreStream';

/** Checks a machine from untyped code. A missing method would otherwise show only at the first snapshot or restart. */
export function checkMachine(machine: unknown): asserts machine is AnyMachine {
  if (typeof machine !== 'object' || machine === null)
    throw new UsageError('the state machine is not an object', SHAPE);
  const { name } = machine as { name?: unknown };
  if (typeof name !== 'string' || name === '' || Buffer.byteLength(name) > MAX_ID_BYTES)
    throw new UsageError(`the state machine needs a name: a string of 1 to ${MAX_ID_BYTES} bytes`, SHAPE);
  const lacking = (...methods: string[]): string[] =>
    methods.filter((method) => typeof Reflect.get(machine, method) !== 'function');
  const [whole, streamed] = [lacking('snapshot', 'restore'), lacking('snapshotStream', 'restoreStream')];
  const missing = [...lacking('apply', 'query'), ...(streamed.length < whole.length ? streamed : whole)];
  if (missing.length > 0) throw new UsageError(`the state machine ${name} lacks ${missing.join(' and ')}`, SHAPE);
}

/** The configuration of a member that runs a service's machine. Increments need the format of a built-in one. */
export function configureMachine(config: NodeConfig, machine: AnyMachine): NodeConfig {
  checkMachine(machine);
  return { ...config, machine: machine.name, snapshot: { ...config.snapshot, increments: 0 } };
}

/** The warning for a service's machine that has the name of a built-in one, or null for any other name. */
export function describeNameClash(name: string): string | null {
  return isBuiltIn(name)
    ? `the state machine ${name} has the name of a built-in one: start its members only through its service`
    : null;
}

/** Runs a module whose default export creates a machine. @throws {UsageError} */
export async function loadMachine(file: string): Promise<AnyMachine> {
  try {
    const { default: create } = (await importFile(file)) as { default?: () => unknown };
    if (typeof create !== 'function') throw new TypeError('its default export is not a function');
    const machine = await create();
    checkMachine(machine);
    return machine;
  } catch (cause) {
    throw new UsageError(
      `${file} does not give a state machine: ${cause instanceof Error ? cause.message : String(cause)}`,
      'Name a JavaScript module such as: export default () => new Bookings()',
      { cause },
    );
  }
}

/** Checks a name from the command line. It cannot be changed later, so a mistyped flag in its place is rejected too. */
export function checkServiceMachine(name: string, { file, http }: NodeConfig): void {
  const hint = 'Give the name property of your state machine';
  if (/^\s*$|^-|\p{Control}/u.test(name) || Buffer.byteLength(name) > MAX_ID_BYTES)
    throw new UsageError(
      `--service-machine needs a name of 1 to ${MAX_ID_BYTES} bytes, without control characters or a leading hyphen`,
      hint,
    );
  if (http !== null)
    throw new UsageError(
      `${file}: only the built-in machines are served by HTTP`,
      'Remove http from the configuration',
    );
}
