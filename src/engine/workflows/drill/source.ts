import path from 'node:path';
import { InspectorError, UsageError } from '../../errors.ts';
import { findObjectStoreScheme } from '../../model/repository-location.ts';
import { type DrillFile, drillSchema, parseDrill, MAX_DRILL_FILE_BYTES } from './drill-file.ts';
import { MAX_RECORD_BYTES } from './history.ts';
import { scenarioNamed, refuseEngine } from './scenarios/index.ts';
import { NotTextError, readTextFile } from '../../system/text-file.ts';
import { commandText, placeholder } from '../../model/command.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import type { ClusterKind } from '../../live/cluster.ts';
import { MACHINE_NAMES } from '../../model/machine-names.ts';
import { limitsOn, PRACTICE_ENGINE, SERVER_PRODUCTS, startsRealServers } from './engines.ts';
import { PRESETS } from './presets.ts';
import { RESTORE_DRILL } from '../../model/drill-names.ts';
import { restoreTemplate } from './restore/scenario.ts';
import { adaptToHosts, type Scenario } from './scenario.ts';

/** A drill to run, and the text it came from. */
export interface DrillSource {
  readonly file: DrillFile;
  /** The text as it was written, for the report. */
  readonly text: string;
  /** The file that it was read from, or null if a scenario was named. */
  readonly name: string | null;
}

/**
 * Opens a scenario by name, a drill file, or the record of an earlier run. A word with a dot or a slash is a file.
 * @throws {UsageError} When it is none of these, or a file is for another engine than `engine`.
 */
export function openDrill(
  word: string,
  seed: string | undefined,
  isOnHosts = false,
  engine?: ClusterKind,
): DrillSource {
  const loadOf = (name: string) =>
    name === RESTORE_DRILL ? undefined : (isOnHosts ? adaptToHosts(scenarioNamed(name)) : scenarioNamed(name)).load;
  if (/[./]/.test(word)) {
    const text = readDrill(word);
    const file = parseDrill(text, word, loadOf);
    // The limits in a file are those of its engine.
    if (engine !== undefined && engine !== file.engine)
      throw new UsageError(
        `${word} is a drill for ${file.engine}, not for ${engine}`,
        `Leave out --engine, or write a file for it: ${commandText('drill init', [file.scenario], { 'cluster-kind': engine })}`,
      );
    // Paths in a drill file are relative to that file.
    if (file.backup !== undefined) file.backup = path.resolve(path.dirname(word), file.backup);
    if (file.repo != null && findObjectStoreScheme(file.repo) === null)
      file.repo = path.resolve(path.dirname(word), file.repo);
    if (seed !== undefined) file.seed = seed;
    return { file, text, name: word };
  }
  const file = drillSchema.parse({ scenario: word, load: loadOf(word), seed, engine });
  return { file, text: drillTemplate(word, engine), name: null };
}

function readDrill(file: string): string {
  const mayBeRecord = file.endsWith('.json');
  let text: string;
  try {
    text = readTextFile(file, mayBeRecord ? MAX_RECORD_BYTES : MAX_DRILL_FILE_BYTES);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    const hint = `Name a scenario or a drill file. List them: ${commandText('drill init')}`;
    throw new UsageError(error.message, error instanceof NotTextError ? error.hint : hint, { cause: error });
  }
  return mayBeRecord ? (recordedDrill(text) ?? text) : text;
}

/** Extracts the drill file from the record of a run. Returns null if the text is not a record. */
function recordedDrill(text: string): string | null {
  const record = tryParseJson(text);
  return isRecord(record) && typeof record['drillFile'] === 'string' ? record['drillFile'] : null;
}

/**
 * Returns a drill file to start from, with every field explained and with the limits for this engine.
 * @throws {UsageError} When the scenario does not exist, or does not run on this engine.
 */
export function drillTemplate(name: string, engine = PRACTICE_ENGINE): string {
  if (name === RESTORE_DRILL) return restoreTemplate();
  const scenario = scenarioNamed(name);
  refuseEngine(scenario, engine);
  return formatTemplate(scenario, engine, null);
}

/** @param stagingCommand The command of a run on the operator's own cluster, whose size and timing cannot be chosen. */
export function formatTemplate(scenario: Scenario, engine: ClusterKind, stagingCommand: string | null): string {
  const isStaging = stagingCommand !== null;
  const { load } = drillSchema.parse({ scenario: scenario.name, load: scenario.load });
  const limits = Object.entries(limitsOn(engine, scenario, isStaging ? 'calm' : scenario.timing)).map(
    ([key, value]) => `  ${key}: ${value}`,
  );
  const faults =
    scenario.name === 'faults'
      ? [
          'faults:',
          '  # A fault by name, at milliseconds after the load has settled; it ends by itself.',
          '  - preset: delay-200-50',
          '    atMs: 0',
          '    forMs: 10000',
          '  # Or in full: kind, target (leader, follower, followers, all, or a member), and what the kind needs.',
          '  - kind: kill',
          '    target: leader',
          '    atMs: 12000',
          '    forMs: 3000',
          `  # Names: ${PRESETS.map((preset) => preset.name).join(', ')}`,
        ]
      : [];
  const recovery = scenario.name.startsWith('quorum-loss')
    ? [
        '# The majority dies one by one (each loss is survived until the last), or at-once.',
        'kill: one-by-one',
        isStaging
          ? '# The RTO ends with the first write (after-check), or with the first one at full strength (after-grow).'
          : '# Clients are let back in after-check (the rebuilt cluster is verified), or after-grow (at full strength).',
        'reopen: after-check',
      ]
    : [];
  const backup =
    scenario.takesBackup === true && !startsRealServers(engine)
      ? [
          '# A data directory or archive of your own to start from; it is copied and never touched.',
          '# backup: /backup/raft/n1',
        ]
      : [];
  const repository = [
    '# A directory or a bucket; by default, a temporary directory. The drill uses a new prefix in it, and removes that.',
    '# repo: s3://backups/drills',
    '# Whether to encrypt with an age key that exists only during the drill.',
    'encrypt: false',
  ];
  return [
    `# ${scenario.title}.`,
    isStaging
      ? `# Run on a cluster of your own, as: ${stagingCommand.replaceAll(/\s+/g, ' ')}`
      : `# Run it with: ${commandText('drill run', [placeholder('this file')], { output: 'results' })}`,
    'version: 1',
    `scenario: ${scenario.name}`,
    '# What the report calls it.',
    `title: ${JSON.stringify(scenario.title)}`,
    ...(isStaging ? [] : clusterLines(scenario, engine)),
    '# The same seed hits the same members. Without one, a random seed is used.',
    '# seed: 4711',
    ...(isStaging ? [] : [timingComment(engine), `timing: ${scenario.timing}`]),
    'load:',
    `  clients: ${load.clients}`,
    '  # Operations a second, all clients together; a run that reaches fewer than minRate before the fault is void.',
    `  rate: ${load.rate}`,
    `  minRate: ${load.minRate}`,
    `  valueBytes: ${load.valueBytes}`,
    `  keys: ${load.keys}`,
    '  # Share of linearizable reads.',
    `  readPercent: ${load.readPercent}`,
    `  warmupMs: ${load.warmupMs}`,
    `  timeoutMs: ${load.timeoutMs}`,
    ...faults,
    ...recovery,
    ...backup,
    ...(scenario.takesRepository === true ? repository : []),
    '# Commands of your own; another exit than 0 fails the drill. RAFT_INSPECTOR_LAB is the practice cluster.',
    'checks: []',
    '# A missed objective ends the run with exit 10. Times are in milliseconds.',
    'objectives:',
    ...limits,
    '# For the report; none of it is judged.',
    'service: null',
    'environment: null',
    '# As your auditors call them; no compliance is claimed.',
    'controls: []',
    '# Action items. Those of the last run are carried over until they are closed here.',
    'followUps: []',
    '# - {id: DR-1, text: rehearse with the night shift, owner: null, openedAt: 2026-01-31, due: null, state: open}',
    '',
  ].join('\n');
}

function timingComment(engine: ClusterKind): string {
  return startsRealServers(engine)
    ? '# fast: short election timeouts; calm: longer ones, for a busy machine.'
    : '# fast: elections within 150 to 300 ms; calm: ten times that.';
}

function clusterLines(scenario: Scenario, engine: ClusterKind): string[] {
  const products = SERVER_PRODUCTS.map(({ name }) => name).join(', ');
  const variables = SERVER_PRODUCTS.map(({ server }) => server?.binaryVariable).join(', ');
  const machines = (scenario.machines ?? MACHINE_NAMES).join(', ');
  return [
    ...(scenario.runAnywhere === undefined
      ? ['# Real processes of the embedded engine, started for the drill and ended with it.']
      : [
          `# native: the embedded engine. ${products}: real servers,`,
          `# from PATH or from ${variables}.`,
          '# Either way they are started for the drill and ended with it. Limits differ: drill init has --cluster-kind.',
        ]),
    `engine: ${engine}`,
    ...(startsRealServers(engine) ? [] : [`# machine: kv    # one of: ${machines}`]),
    `nodes: ${scenario.nodes}`,
  ];
}
