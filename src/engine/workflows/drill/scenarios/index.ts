import { UsageError } from '../../../errors.ts';
import type { ClusterKind } from '../../../live/cluster.ts';
import { ENGINES, PRACTICE_ENGINE } from '../engines.ts';
import { FieldError } from '../drill-file.ts';
import { PRESETS, findPreset } from '../presets.ts';
import type { Scenario } from '../scenario.ts';
import { confChangeKill, confChangePartition } from './conf-change.ts';
import { backupOnly } from './backup.ts';
import { continuousBackup } from './continuous-backup.ts';
import { staleSnapshot, tornWal } from './disks.ts';
import { leaderKillInflight, restartStorm, rollingRestart } from './failover.ts';
import { listedFaults, presetScenario } from './faults.ts';
import { quorumLoss3, quorumLoss5 } from './quorum-loss.ts';
import { STOPS } from './stops.ts';
import { logDivergence, partition32, termTrap } from './partition.ts';
import { RESTORE_DRILL } from '../../../model/drill-names.ts';
import { needsBackupError } from '../restore/scenario.ts';
import { commandText } from '../../../model/command.ts';

/** All drills: those with their own script, and one for each named fault. */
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
    continuousBackup,
    rollingRestart,
    ...STOPS,
    listedFaults,
    ...PRESETS.map(presetScenario),
  ];
}

/** The values of `engine` that a scenario supports. */
export function supportedEngines(scenario: Scenario): ClusterKind[] {
  return scenario.runAnywhere === undefined ? [PRACTICE_ENGINE] : [...ENGINES];
}

/** @throws {FieldError} When the scenario does not run on this engine. The message lists those that do. */
export function refuseEngine(scenario: Scenario, engine: ClusterKind): void {
  if (supportedEngines(scenario).includes(engine)) return;
  const others = catalogue().flatMap((other) => (supportedEngines(other).includes(engine) ? [other.name] : []));
  throw new FieldError(
    ['engine'],
    `${scenario.name} does not run on ${engine}; these drills do: ${others.join(', ')}`,
    'Choose one of them, or leave out engine to run this drill on the embedded engine',
  );
}

/** @throws {UsageError} When no such drill breaks a cluster. */
export function scenarioNamed(name: string): Scenario {
  const found = catalogue().find((scenario) => scenario.name === name);
  if (found !== undefined) return found;
  if (name === RESTORE_DRILL) throw needsBackupError();
  throw new UsageError(
    `unknown drill ${name}`,
    `List all drills: ${commandText('drill init')}. Or name your own drill file`,
  );
}

/** Whether this scenario accepts `faults` in its drill file. */
export function takesFaults(name: string): boolean {
  return name === listedFaults.name || findPreset(name) !== undefined;
}
