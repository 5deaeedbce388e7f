// Says what one record means, by the tables of one or more products.
import { START_FAILED, UNKNOWN } from '../../../model/causes.ts';
import { Matcher, partsOf } from '../../../model/matcher.ts';
import { FAILED_STARTS, SYSTEM_ERRORS, SYSTEM_EVENTS, UNEXPLAINED_END } from '../../../model/system-messages.ts';
import type { KnownMessage, LogEvent, LogRules } from '../../../model/troubles.ts';
import type { LogRecord } from './records.ts';

export interface Meaning {
  /** The most specific of the messages that it contains. */
  readonly message: KnownMessage | null;
  readonly events: readonly LogEvent[];
  readonly peer: string | null;
  /** The texts in it that a reading or a note asks for. */
  readonly clues: readonly string[];
  /** Whether the program has ended with it. */
  readonly isFatal: boolean;
  readonly isOfClient: boolean;
}

/** `rules` is null for the texts that all products share. */
type Entry = { readonly text: string; readonly rules: LogRules | null } & (
  | { readonly kind: 'message'; readonly message: KnownMessage; readonly specificity: number }
  | { readonly kind: 'event'; readonly event: LogEvent }
  | { readonly kind: 'ignored' | 'client' | 'clue' }
);

const NOTHING: Meaning = { message: null, events: [], clues: [], peer: null, isFatal: false, isOfClient: false };
const MAX_PEER_LENGTH = 100;

/** Whether a message shows only that a server has ended. */
export function isFallback({ causes: [cause] }: KnownMessage): boolean {
  return cause === START_FAILED || cause === UNKNOWN;
}

function specificityOf(message: KnownMessage): number {
  const isGeneral = message.precedence === 'general';
  const byWeight = {
    fatal: message.isInStack ? 2.25 : isGeneral ? 3 : 5,
    lasting: 4,
    fault: isGeneral ? 2.5 : 4,
    symptom: isGeneral ? 1 : 2,
  }[message.weight];
  const level = message.precedence === 'decisive' ? 6 : isFallback(message) ? 0 : byWeight;
  return level * 1000 + partsOf(message.text).join('').length;
}

export class Vocabulary {
  /** In the order of the tables, which decides between conditions of the same rank. */
  readonly messages: readonly KnownMessage[];
  private readonly matcher: Matcher<Entry>;

  constructor(readonly products: readonly LogRules[]) {
    const owners = new Map<KnownMessage, LogRules | null>();
    for (const message of SYSTEM_ERRORS) owners.set(message, null);
    for (const rules of products) for (const message of rules.messages) owners.set(message, rules);
    for (const message of FAILED_STARTS) owners.set(message, null);
    this.messages = [...owners.keys(), UNEXPLAINED_END];
    this.matcher = new Matcher<Entry>([
      ...[...owners].map(([message, rules]): Entry => {
        return { kind: 'message', text: message.text, rules, message, specificity: specificityOf(message) };
      }),
      ...listEvents(SYSTEM_EVENTS, null),
      ...products.flatMap((rules) => [
        ...listEvents(rules.events, rules),
        ...rules.ignores.map((text): Entry => ({ kind: 'ignored', text, rules })),
        ...listClues(rules).map((text): Entry => ({ kind: 'clue', text, rules })),
        ...rules.ofClients.map((text): Entry => ({ kind: 'client', text, rules })),
      ]),
    ]);
  }

  /** Every text that is looked for. */
  get texts(): string[] {
    return this.matcher.patterns.map(({ text }) => text);
  }

  interpret({ text, level }: Pick<LogRecord, 'text' | 'level'>): Meaning {
    const found = this.matcher.find(text);
    if (found.length === 0 && level !== 'fatal') return NOTHING;
    let best: Extract<Entry, { kind: 'message' }> | undefined;
    let aboutPeer: Entry | undefined;
    let isFatal = level === 'fatal';
    const isOfClient = found.some(({ kind }) => kind === 'client');
    const events: LogEvent[] = [];
    const clues = found.filter(({ kind }) => kind === 'clue').map((entry) => entry.text);
    for (const entry of found)
      if (entry.kind === 'ignored' && level !== 'fatal') return { ...NOTHING, clues };
      else if (entry.kind === 'event') {
        if (!events.includes(entry.event)) events.push(entry.event);
        if (entry.event === 'peer') aboutPeer = entry;
      } else if (entry.kind === 'message') {
        if (best === undefined || entry.specificity > best.specificity) best = entry;
        if (entry.message.topic === 'peer' && entry.rules !== null) aboutPeer = entry;
        if (isFallback(entry.message)) isFatal = true;
      }
    // The record that ends an alarm also names it.
    if (events.includes('disarmed')) best = undefined;
    const message = best?.message ?? (isFatal ? UNEXPLAINED_END : null);
    const peer = findPeer(text, message, aboutPeer ?? best);
    return { message, events, clues, peer, isFatal, isOfClient };
  }
}

function listClues({ readings = [], notes = [] }: LogRules): string[] {
  const ofReadings = readings.flatMap(({ clues = [], unless = [] }) => [...clues, ...unless]);
  return [...new Set([...ofReadings, ...notes.flatMap(({ clues }) => clues)])];
}

function listEvents(events: LogRules['events'], rules: LogRules | null): Entry[] {
  return Object.entries(events).flatMap(([event, texts]) =>
    texts.map((text): Entry => ({ kind: 'event', text, rules, event: event as LogEvent })),
  );
}

/** @param entry The match whose product says how a peer is written. */
function findPeer(text: string, message: KnownMessage | null, entry: Entry | undefined): string | null {
  if (message !== null && message.topic !== 'peer' && message.topic !== 'link') return null;
  const groups = entry?.rules?.peer.exec(text);
  return groups?.find((group, at) => at > 0 && group !== undefined)?.slice(0, MAX_PEER_LENGTH) ?? null;
}

const known = new WeakMap<LogRules, Vocabulary>();
let ofSystem: Vocabulary | undefined;

/** The vocabulary of one product, which is built once. */
export function vocabularyOf(rules: LogRules | null): Vocabulary {
  if (rules === null) return (ofSystem ??= new Vocabulary([]));
  const vocabulary = known.get(rules) ?? new Vocabulary([rules]);
  known.set(rules, vocabulary);
  return vocabulary;
}
