import { type DrillFile, FieldError } from './drill-file.ts';
import { startsRealServers, numbersWrites } from './engines.ts';
import { newSeed } from './traffic.ts';
import { checkTargets, expandFaults } from './presets.ts';
import type { Scenario } from './scenario.ts';
import { refuseEngine, takesFaults } from './scenarios/index.ts';
import type { DrillSource } from './source.ts';
import { MOST_KEYS } from './staging/staging-keys.ts';
import type { StageOptions } from './stage/stage.ts';
import { commandText } from '../../model/command.ts';

type Filled = StageOptions['file'];

/** Validates the drill. @throws {UsageError} With the line in the drill file, if there is one. */
export function checkDrill({ file, text, name }: DrillSource, scenario: Scenario): Filled {
  try {
    return filledIn(file, scenario);
  } catch (error) {
    throw error instanceof FieldError && name !== null ? error.in(name, text) : error;
  }
}

function filledIn(file: DrillFile, scenario: Scenario): Filled {
  const nodes = file.nodes ?? scenario.nodes;
  checkScenarioFields(file, scenario);
  checkEngineFields(file, scenario);
  checkNodes(nodes, scenario);
  checkTargets(expandFaults(file), nodes);
  // The order of two writes to one key could not be read back, so each gets a key of its own.
  const load = numbersWrites(file.engine) ? file.load : { ...file.load, keys: MOST_KEYS };
  return { ...file, nodes, load, timing: file.timing ?? scenario.timing, seed: file.seed ?? newSeed() };
}

function refuse(field: keyof DrillFile, problem: string, hint: string): never {
  throw new FieldError([field], problem, hint);
}

/** Refuses the fields that this scenario has no use for. */
function checkScenarioFields(file: DrillFile, scenario: Scenario): void {
  const { name } = scenario;
  if (file.faults.length > 0 && !takesFaults(name))
    refuse('faults', `${name} follows a fixed script and does not take faults`, 'Use scenario: faults');
  if (name === 'faults' && file.faults.length === 0)
    refuse('faults', 'the scenario faults needs a list of faults', `See: ${commandText('drill init', ['faults'])}`);
  if (file.backup !== undefined && scenario.takesBackup !== true)
    refuse('backup', `${name} does not start from a backup`, 'Use scenario: backup-only');
  if (scenario.takesRepository !== true) {
    const hint = 'Use scenario: continuous-backup';
    for (const field of ['repo', 'encrypt'] as const)
      if (file[field] !== undefined) refuse(field, `${name} does not use a backup repository`, hint);
    if (file.objectives?.rpoMs !== undefined)
      throw new FieldError(['objectives', 'rpoMs'], `${name} does not measure the loss in time`, hint);
  }
}

/** Refuses the fields that this engine cannot follow. */
function checkEngineFields(file: DrillFile, scenario: Scenario): void {
  const { name } = scenario;
  refuseEngine(scenario, file.engine);
  // The servers of a drill are not cut off from the network, and the drill has none of the backup's credentials.
  if (file.backup !== undefined && startsRealServers(file.engine))
    refuse(
      'backup',
      `backup is for the embedded engine, not for ${file.engine}`,
      'Leave backup out, and the drill takes its own. To prove one of yours, use snapshot rehearse',
    );
  if (file.objectives?.rpoDuplicated !== undefined && !numbersWrites(file.engine))
    throw new FieldError(
      ['objectives', 'rpoDuplicated'],
      `${file.engine} does not show whether a write took effect twice`,
      'Leave rpoDuplicated out',
    );
  if (file.machine !== undefined && startsRealServers(file.engine))
    refuse('machine', `machine is for the embedded engine, not for ${file.engine}`, 'Leave machine out');
  if (file.machine !== undefined && scenario.machines?.includes(file.machine) === false)
    refuse('machine', `${name} does not run with ${file.machine}`, `Use machine: ${scenario.machines.join(' or ')}`);
}

function checkNodes(nodes: number, scenario: Scenario): void {
  const { name } = scenario;
  if (nodes < scenario.nodes)
    refuse('nodes', `${name} needs at least ${scenario.nodes} members, but nodes is ${nodes}`, 'Leave nodes out');
  if (nodes !== scenario.nodes && scenario.scales !== true)
    refuse('nodes', `${name} always runs with ${scenario.nodes} members, but nodes is ${nodes}`, 'Leave nodes out');
}
