// What a drill knows about a container is kept in a label of an empty volume. The engine writes that in one step, shows
// it to every operator, and keeps it if the container is created again.
import { z } from 'zod';
import { UnreadableError } from '../../errors.ts';
import { tryParseJson } from '../../model/is-record.ts';
import type { Engine } from './engine.ts';
import { DRILL_PREFIX } from './entrance.ts';
import { ATTACHMENT } from './networks.ts';

const LABEL = 'raft-inspector.drill';
const VOLUME_NAME = new RegExp(`^${DRILL_PREFIX}(.+)-(\\d+)$`);
const VOLUMES = z.array(z.object({ Name: z.string(), Labels: z.record(z.string(), z.string()) }));

const NOTE = z.object({
  record: z.string(),
  containerId: z.string(),
  /** The networks that it has while it is cut off. Empty if no cut was possible. */
  within: z.array(z.string()),
  /** Set if it is moved to a network of the drill. */
  move: z.object({ to: z.string(), names: z.array(z.string()), from: z.array(ATTACHMENT) }).nullable(),
});
export type CutNote = z.output<typeof NOTE>;

/** Labels cannot be changed, so a new note gets a volume with a higher number before the old one is removed. */
export interface NoteVolume {
  readonly name: string;
  readonly container: string;
  readonly number: number;
}

/** Lists those of all containers, the newest first. @throws {HostError} If the engine does not answer. */
export async function listNoteVolumes(engine: Engine): Promise<NoteVolume[]> {
  const names = (await engine.demand(['volume', 'ls', '--quiet', `--filter=label=${LABEL}`])).split('\n');
  const volumes = names.flatMap((name) => {
    const [, container, number] = VOLUME_NAME.exec(name) ?? [];
    return container === undefined ? [] : { name, container, number: Number(number) };
  });
  return volumes.toSorted((a, b) => b.number - a.number);
}

/** @throws {UnreadableError} If the label is not a note. */
export async function readNote(engine: Engine, { name }: NoteVolume): Promise<CutNote> {
  const [volume] = VOLUMES.safeParse(tryParseJson(await engine.demand(['volume', 'inspect', name]))).data ?? [];
  const note = NOTE.safeParse(tryParseJson(Buffer.from(volume?.Labels[LABEL] ?? '', 'base64url').toString())).data;
  if (note !== undefined) return note;
  throw new UnreadableError(
    `the volume ${name}`,
    'its label is not the record of a restore drill',
    'Use the version of raft-inspector that ran the drill',
  );
}

/** @param earlier The volumes of this container, the newest first. */
export async function writeNote(
  engine: Engine,
  container: string,
  note: CutNote,
  earlier: readonly NoteVolume[],
): Promise<void> {
  // Podman reads a label as a line of CSV.
  const value = Buffer.from(JSON.stringify(note)).toString('base64url');
  const name = `${DRILL_PREFIX}${container}-${(earlier[0]?.number ?? 0) + 1}`;
  await engine.demand(['volume', 'create', `--label=${LABEL}=${value}`, name]);
  await removeNotes(engine, earlier);
}

export async function removeNotes(engine: Engine, volumes: readonly NoteVolume[]): Promise<void> {
  if (volumes.length > 0) await engine.demand(['volume', 'rm', ...volumes.map(({ name }) => name).toReversed()]);
}
