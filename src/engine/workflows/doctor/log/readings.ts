// Narrows the causes of a message by the words of its record, and gives them the advice of the product.
import { SYSTEM_READINGS } from '../../../model/system-readings.ts';
import type { Advice, Cause, KnownMessage, LogRules, Reading } from '../../../model/troubles.ts';
import type { Sighting, Timeline } from './scan.ts';

const STOPPED =
  'The server did not end by itself: it was told to stop. If you did not stop it, look for the sender at that time ' +
  'in the journal of the host, or in the events of the pod, where a failed probe or an eviction shows.';

/** A sighting whose causes have been narrowed by the words of the log. */
export interface ExplainedSighting extends Sighting {
  /** The sentences for its first cause. */
  readonly advice: Advice;
  /** Its first cause before the words were read. */
  readonly usualCause: Cause;
  /** Whether the words of the log have given a reason. */
  readonly hasReason: boolean;
}

export interface Tables {
  /** Those of the product that has written the log, if that is known. */
  readonly writer: LogRules | null;
  readonly all: readonly LogRules[];
  /** Whether the server itself is examined too. */
  readonly reads: 'log alone' | 'log and server';
}

/** Explains the known messages of a log, whether that was given to `doctor --log` or read from a server. */
export function explainSightings({ sightings, clues }: Timeline, tables: Tables): ExplainedSighting[] {
  return sightings.map((sighting) => {
    const [usualCause] = sighting.causes;
    const isLogged = (clue: string): boolean => clues.get(sighting.member)?.includes(clue) === true;
    const reading = listReadings(sighting.message, tables).find(
      (each) =>
        each.of.includes(usualCause) &&
        (each.isForLogAlone !== true || tables.reads === 'log alone') &&
        (each.record?.test(sighting.record) ?? true) &&
        (each.clues?.some(isLogged) ?? true) &&
        each.unless?.some(isLogged) !== true,
    );
    const causes = reading?.causes ?? sighting.causes;
    const { summary = causes[0].summary, check = causes[0].check, repair = causes[0].repair } = reading ?? {};
    const hasReason = reading !== undefined && namesReason(reading);
    return { ...sighting, causes, advice: { summary, check, repair }, usualCause, hasReason };
  });
}

function namesReason({ record, clues }: Reading): boolean {
  return record !== undefined || clues !== undefined;
}

/** If the writer is not known, a product counts only if it knows the message, and only where the words fit too. */
function listReadings(message: KnownMessage, { writer, all }: Tables): Reading[] {
  if (writer !== null) return [...(writer.readings ?? []), ...SYSTEM_READINGS];
  const possible = all.flatMap(({ messages, readings = [] }) => (messages.includes(message) ? readings : []));
  return [...possible.filter(namesReason), ...SYSTEM_READINGS];
}

/** The first of these open conditions. Of the records that have its cause, one that gives a reason speaks for all. */
export function chooseFirst(open: readonly ExplainedSighting[]): ExplainedSighting | undefined {
  const [top] = open;
  const isAlike = ({ member, usualCause, causes }: ExplainedSighting): boolean =>
    member === top?.member && usualCause === top.usualCause && causes[0] === top.causes[0];
  return open.find((each) => each.hasReason && isAlike(each)) ?? top;
}

/** What can be said about a log in which no fault is open. */
export function listNotes(
  { clues, endsWithStop }: Timeline,
  writer: LogRules | null,
  all: readonly LogRules[],
): string[] {
  const logged = new Set([...clues.values()].flat());
  const notes = all.flatMap((rules) => rules.notes ?? []).filter((note) => note.clues.some((clue) => logged.has(clue)));
  if (endsWithStop) return [[STOPPED, writer?.unwantedStops ?? []].flat().join(' ')];
  return [...new Set(notes.map(({ sentence }) => sentence))];
}
