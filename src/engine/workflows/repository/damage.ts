// The record of damaged objects. A listing does not show damage, so whoever meets it tells everybody else.
import { z } from 'zod';
import { inParallel } from '../../system/parallel.ts';
import { type ListedObject, type ObjectStore, RECORDS_AT_ONCE } from './object-store.ts';
import { nameByTime, readJson, SNAPSHOTS, timeInName, writeJson } from './record.ts';

const DAMAGE = 'history/damage';
/** This many stay well below the size limit of a record. */
const OBJECTS_PER_RECORD = 1000;
const MAX_PROBLEM_LENGTH = 300;

const DAMAGED_OBJECT = z.object({ object: z.string(), problem: z.string() });
const DAMAGE_RECORD = z.object({ damaged: z.array(DAMAGED_OBJECT), intact: z.array(z.string()) });

/** `problem` completes a sentence that begins with the name of the object. */
export type DamagedObject = z.output<typeof DAMAGED_OBJECT>;
/** The problem of each damaged object, by its name. */
export type Damage = ReadonlyMap<string, string>;

export async function readDamage(store: ObjectStore): Promise<Damage> {
  return (await readRecords(store)).damage;
}

/**
 * Stores what is not recorded yet.
 * @param found `intact` names objects that were read and are sound, for example because they were put back.
 */
export async function recordDamage(
  store: ObjectStore,
  found: { readonly damaged: readonly DamagedObject[]; readonly intact?: readonly string[] },
): Promise<void> {
  if (found.damaged.length + (found.intact?.length ?? 0) === 0) return;
  const { damage, lastMs } = await readRecords(store);
  const damaged = found.damaged
    .filter(({ object }) => !damage.has(object))
    .map(({ object, problem }) => ({ object, problem: problem.slice(0, MAX_PROBLEM_LENGTH) }));
  const intact = (found.intact ?? []).filter((object) => damage.has(object));
  // A later record overrules an earlier one, so its name has to sort later even if a clock is wrong.
  for (let atMs = Math.max(Date.now(), lastMs + 1); damaged.length + intact.length > 0; atMs++)
    await writeJson(store, `${DAMAGE}/${nameByTime(atMs)}.json`, {
      damaged: damaged.splice(0, OBJECTS_PER_RECORD),
      intact: intact.splice(0, OBJECTS_PER_RECORD),
    });
}

/** The old records before the first one that names an object that is still there, and damaged. */
export async function* listSpentDamage(
  store: ObjectStore,
  damage: Damage,
  beforeMs: number,
): AsyncGenerator<ListedObject> {
  for await (const listed of store.list(DAMAGE)) {
    if (!(timeInName(listed.name) < beforeMs)) return;
    const record = await readJson(store, { name: listed.name, schema: DAMAGE_RECORD });
    if (record?.damaged.some(({ object }) => damage.has(object))) return;
    yield listed;
  }
}

/** Changes whenever the snapshots or the recorded damage do. It is much cheaper than the catalog. */
export async function fingerprint(store: ObjectStore): Promise<string> {
  let text = '';
  for (const folder of [SNAPSHOTS, DAMAGE])
    for await (const { name, bytes, isArchived } of store.list(folder)) text += `${name} ${bytes} ${isArchived}\n`;
  return text;
}

async function readRecords(store: ObjectStore): Promise<{ damage: Damage; lastMs: number }> {
  const damage = new Map<string, string>();
  let lastMs = 0;
  const read = async ({ name }: { name: string }) => ({
    atMs: timeInName(name) || 0,
    record: await readJson(store, { name, schema: DAMAGE_RECORD }),
  });
  for await (const { atMs, record } of inParallel(store.list(DAMAGE), RECORDS_AT_ONCE, read)) {
    lastMs = Math.max(lastMs, atMs);
    for (const object of record?.intact ?? []) damage.delete(object);
    for (const { object, problem } of record?.damaged ?? []) damage.set(object, problem);
  }
  return { damage, lastMs };
}
