import { UsageError } from '../../../errors.ts';
import type { ClusterKind } from '../../../live/cluster.ts';
import { ENGINES, PRACTICE_ENGINE } from '../engines.ts';
import { FieldError } from '../field-error.ts';
import { PRESETS, presetOf } from '../presets.ts';
import type { Scenario } from '../scenario.ts';
import { confChangeKill, confChangePartition } from './conf-change.ts';
import { backupOnly, staleSnapshot, tornWal } from './disks.ts';
import { leaderKillInflight, restartStorm, rollingRestart } from './failover.ts';
import { listedFaults, presetScenario } from './faults.ts';
import { quorumLoss3, quorumLoss5 } from './quorum-loss.ts';
import { STOPS } from './stops.ts';
import { logDivergence, partition32, termTrap } from './partition.ts';
import { commandText } from '../../../model/command.ts';

/** All drills there are: those that have a script of their own, and one for each named fault. */
export function catalogue(): Scenario[] {
  return [
    quorumLoss3,
    quorumLoss5,
    leaderKillInflight,
    partition32,
    confChangeKill,
    confChangePartition,
    staleSnapshot,
    tornWal,
    termTrap,
    logDivergence,
    restartStorm,
    backupOnly,
    rollingRestart,
    ...STOPS,
    listedFaults,
    ...PRESETS.map(presetScenario),
  ];
}

/** What `engine` may say in the drill file of a scenario. */
export function enginesOf(scenario: Scenario): ClusterKind[] {
  return scenario.runAnywhere === undefined ? [PRACTICE_ENGINE] : [...ENGINES];
}

/** @throws {FieldError} Where a scenario does not run on an engine: with those that do. */
export function refuseEngine(scenario: Scenario, engine: ClusterKind): void {
  if (enginesOf(scenario).includes(engine)) return;
  const others = catalogue().flatMap((other) => (enginesOf(other).includes(engine) ? [other.name] : []));
  throw new FieldError(
    ['engine'],
    `${scenario.name} does not run on ${engine}; these drills do: ${others.join(', ')}`,
    'Take one of them, or leave the engine out: then it runs on the embedded engine',
  );
}

/** @throws {UsageError} For a name that no drill has. */
export function scenarioOf(name: string): Scenario {
  const found = catalogue().find((scenario) => scenario.name === name);
  if (found !== undefined) return found;
  throw new UsageError(
    `unknown drill ${name}`,
    `List all drills: ${commandText('drill init')}. Or name a drill file of your own`,
  );
}

/** Whether the faults of a drill file have a meaning in this scenario. */
export function takesFaults(name: string): boolean {
  return name === listedFaults.name || presetOf(name) !== undefined;
}
