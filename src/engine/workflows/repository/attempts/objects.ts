// Reads and writes the objects of the attempts.
import { hideSecretsIn } from '../../../model/secrets.ts';
import { inParallel } from '../../../system/parallel.ts';
import { type ObjectStore, REQUESTS_AT_ONCE } from '../object-store.ts';
import { readJson, writeJson } from '../record.ts';
import {
  type Attempt,
  type AttemptKind,
  type AttemptName,
  CONTENT,
  folderOf,
  nameAttempt,
  OUTCOMES,
  parseAttempt,
  stemOf,
} from './attempt.ts';

export const MOST_ATTEMPTS = 10_000;

export function writeAttempt(store: ObjectStore, attempt: Attempt): Promise<void> {
  return writeJson(store, nameAttempt(attempt), hideSecretsIn(attempt.content ?? {}));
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
