// Finds and explains what a server has logged since its last start.
import { START_FAILED } from '../../../model/causes.ts';
import type { LogRules } from '../../../model/troubles.ts';
import { areOfSystemd } from '../../../sites/services/server-log.ts';
import { cleanLine, parseLine } from './line.ts';
import { type ExplainedSighting, explainSightings } from './readings.ts';
import { type LoggedError, LogScan } from './scan.ts';
import { Clock } from './times.ts';
import { isFallback, type Vocabulary, vocabularyOf } from './vocabulary.ts';

const UNIT_STARTS = /(?:^|: )Start(?:ing|ed) \S+\.service\b/;
const UNIT_FAILED = /^\S+\.service: Failed with result/;
const UNIT_RESTARTS = /^\S+\.service: Scheduled restart job/;
const UNIT_STOPS = /^Stopping \S+\.service\b|^Stopping .*\.\.\.$/;

/** What a server has logged since it was last started. */
export interface LastRun {
  readonly lines: readonly string[];
  /** The conditions that are open at the end, the most telling first. */
  readonly sightings: readonly ExplainedSighting[];
  /** The last few errors that no known message explains, the newest first. */
  readonly errors: readonly LoggedError[];
  /** Whether it ended without being asked to. */
  readonly hasFailed: boolean;
}

/** `starting` means that it has a process that does not listen yet, as for a moment in every round of a crash loop. */
export type Phase = 'stopped' | 'starting' | 'listening';

/** A start that fails writes fewer lines than this. */
const ROUND_LINES = 40;
const EARLIER_ROUNDS = 4;

function findLastStart(all: readonly string[], vocabulary: Vocabulary, phase: Phase): number {
  // The next round of a crash loop may have begun between the look at the processes and that at the log.
  const isLooping = phase === 'stopped' && all.slice(-ROUND_LINES).some((line) => UNIT_RESTARTS.test(line));
  const failed = phase === 'starting' || isLooping ? all.findLastIndex((line) => UNIT_FAILED.test(line)) : -1;
  const until = failed < 0 ? all : all.slice(0, failed);
  // systemd also announces a restart that its limit on starts then prevents.
  const isOwnStart = (text: string): boolean =>
    !UNIT_RESTARTS.test(text) && vocabulary.interpret({ text, level: null }).events.includes('start');
  const start = until.findLastIndex((text) => UNIT_STARTS.test(text) || isOwnStart(text));
  // journald may record the failure of a process before systemd's line about its start.
  return all[start - 1]?.includes('Failed at step') === true ? start - 1 : Math.max(0, start);
}

export function scanLastRun(log: string, rules: LogRules | null, phase: Phase): LastRun {
  const [vocabulary, clock] = [vocabularyOf(rules), new Clock()];
  const all = log.split('\n').map((line) => parseLine(cleanLine(line), clock).text);
  let start = findLastStart(all, vocabulary, phase);
  const last = scanRun(all.slice(start), rules);
  const isExplained = ({ sightings }: LastRun): boolean =>
    sightings.some(({ message }) => message.weight === 'fatal' && !isFallback(message));
  if (!last.hasFailed || isExplained(last)) return last;
  // journald cannot assign a line to its unit if the process has already ended, and may record it before systemd's line
  // about the start. An earlier round of the loop may have it.
  const isRestart = (): boolean => all.slice(Math.max(0, start - 4), start).some((line) => UNIT_RESTARTS.test(line));
  for (let rounds = 0; rounds < EARLIER_ROUNDS && isRestart(); rounds += 1)
    start = findLastStart(all.slice(0, start), vocabulary, 'starting');
  const loop = scanRun(all.slice(start), rules);
  return isExplained(loop) || areOfSystemd(last.lines) ? loop : last;
}

function scanRun(lines: readonly string[], rules: LogRules | null): LastRun {
  const scan = new LogScan(vocabularyOf(rules), { isOneServer: true });
  for (const line of lines) scan.add(line);
  const timeline = scan.end();
  const explained = explainSightings(timeline, { writer: rules, all: [], reads: 'log and server' });
  const sightings = explained.filter(({ isPast }) => !isPast).map(asFailedStart);
  const hasEnded = sightings.some(({ message, isFatal }) => message.weight === 'fatal' || isFatal);
  const hasFailed = hasEnded && !lines.some((line) => UNIT_STOPS.test(line));
  return { lines, sightings, errors: timeline.errors, hasFailed };
}

/** Unlike a log alone, a look at the host shows whether a server has ended, and that has a cause id of its own. */
function asFailedStart(sighting: ExplainedSighting): ExplainedSighting {
  if (!isFallback(sighting.message)) return sighting;
  const advice = sighting.hasReason ? sighting.advice : START_FAILED;
  return { ...sighting, causes: [START_FAILED], usualCause: START_FAILED, advice };
}
