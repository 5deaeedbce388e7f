// Reads and writes the objects of the attempts.
import path from 'node:path';
import { OWN_CHECK_PREFIX } from '../../../model/drill-names.ts';
import { type AttemptKind, OUTCOMES } from '../../../model/proof.ts';
import { hideSecretsIn } from '../../../model/secrets.ts';
import { inParallel } from '../../../system/parallel.ts';
import { type ObjectStore, REQUESTS_AT_ONCE } from '../object-store.ts';
import { readJson, writeJson } from '../record.ts';
import { type Attempt, type AttemptName, CONTENT, folderOf, nameAttempt, parseAttempt, stemOf } from './attempt.ts';

export const MOST_ATTEMPTS = 10_000;
/** More would not fit on a report, and an object of the history has to stay small. */
const MOST_EVENTS = 500;
/** Variables whose value is a plain word, and then the program. Any other beginning may be a part of a secret. */
const PROGRAM = /^\s*(?:\w+=[\w./:,-]*\s+)*([\w./+-]+)(?:\s|$)/;

export function writeAttempt(store: ObjectStore, attempt: Attempt): Promise<void> {
  const { phases, checks, drill, ...rest } = CONTENT.parse(attempt.content);
  const stored = {
    ...rest,
    phases: phases && hideCommands(phases, 'name'),
    checks: checks && hideCommands(checks, 'name'),
    drill: drill && { ...drill, events: hideCommands(drill.events.slice(-MOST_EVENTS), 'what') },
  };
  return writeJson(store, nameAttempt(attempt), hideSecretsIn(stored));
}

/** Names each check of the operator's by its number and its program, as in `own check 2: curl`. */
export function hideCommands<Key extends string, Row extends Record<Key, string>>(
  rows: readonly Row[],
  key: Key,
): Row[] {
  let number = 0;
  return rows.map((row) => {
    if (!row[key].startsWith(OWN_CHECK_PREFIX)) return row;
    const program = PROGRAM.exec(row[key].slice(OWN_CHECK_PREFIX.length))?.[1];
    number += 1;
    return { ...row, [key]: `own check ${number}${program === undefined ? '' : `: ${path.basename(program)}`}` };
  });
}

/** Yields each attempt once, the newest first, with its final outcome. It reads no object. */
export async function* listAttempts(store: ObjectStore, kind: AttemptKind, after = ''): AsyncGenerator<AttemptName> {
  let held = null as AttemptName | null;
  for await (const { name } of store.list(folderOf(kind), after)) {
    const found = parseAttempt(name);
    if (found === null) continue;
    if (held !== null && held.id !== found.id) yield held;
    if (held?.id !== found.id || OUTCOMES.indexOf(found.outcome) > OUTCOMES.indexOf(held.outcome)) held = found;
  }
  if (held !== null) yield held;
}

export async function readAttempt(store: ObjectStore, name: AttemptName): Promise<Attempt> {
  return { ...name, content: await readJson(store, { name: nameAttempt(name), schema: CONTENT }) };
}

/** Returns an attempt as the repository has it now, or null. */
export async function findAttempt(store: ObjectStore, wanted: AttemptName): Promise<AttemptName | null> {
  for await (const first of listAttempts(store, wanted.kind, stemOf(wanted)))
    return first.id === wanted.id ? first : null;
  return null;
}

/** Reads the newest attempts, the newest first. */
export async function readAttempts(store: ObjectStore, kind: AttemptKind): Promise<Attempt[]> {
  const attempts: Attempt[] = [];
  const read = (name: AttemptName) => readAttempt(store, name);
  for await (const attempt of inParallel(listAttempts(store, kind), REQUESTS_AT_ONCE, read))
    if (attempts.push(attempt) === MOST_ATTEMPTS) break;
  return attempts;
}
