// Remembers on this machine where it has stored backups. The mount point of a missing volume looks like any new directory.
import { hash } from 'node:crypto';
import path from 'node:path';
import { z } from 'zod';
import { RefusedError } from '../../errors.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { stateDirectory } from '../../system/state-directory.ts';
import { makeDirectories, readSmallFile, replaceDurably } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { orElse } from '../../system/or-else.ts';
import { locateRepository } from './destination.ts';
import type { ObjectStore } from './object-store.ts';
import { MAX_RECORD_BYTES, SNAPSHOTS } from './record.ts';

export const IDENTITY = 'identity';
const MEMORY = z.object({ identities: z.array(z.string()) });

export interface Occupant {
  /** The marks that shippers have left. A repository that only `snapshot save` fills has none. */
  readonly identities: readonly string[];
  readonly newestSnapshot: string | null;
}

export async function readOccupant(store: ObjectStore): Promise<Occupant> {
  let newestSnapshot: string | null = null;
  const identities: string[] = [];
  for await (const { name } of store.list(SNAPSHOTS)) if (/\.snap(?:\.age)?$/.test(name)) newestSnapshot = name;
  for await (const { name } of store.list(IDENTITY)) identities.push(name);
  return { identities, newestSnapshot };
}

function judgeOccupant(remembered: readonly string[], found: Occupant): 'same' | 'empty' | 'other' {
  if (found.identities.some((name) => remembered.includes(name))) return 'same';
  if (found.newestSnapshot === null) return 'empty';
  return remembered.length > 0 && found.identities.length > 0 ? 'other' : 'same';
}

export class KnownPlace {
  /** Set if the memory could not be written. */
  problem: { readonly message: string; readonly hint: string } | null = null;
  private readonly file: string;

  private constructor(
    private readonly place: string,
    private readonly endpoint: string | null,
    private readonly isGuarded: boolean,
  ) {
    const name = hash('sha256', JSON.stringify([place, endpoint]), 'hex').slice(0, 32);
    this.file = path.join(stateDirectory(), 'repositories', `${name}.json`);
  }

  static async of(location: string, overrides: readonly string[]): Promise<KnownPlace> {
    const { location: place, endpoint } = await locateRepository(location);
    return new KnownPlace(place, endpoint, !overrides.includes('repository-missing'));
  }

  /** @throws {RefusedError} `repository-missing`. */
  check(found: Occupant): void {
    const text = this.isGuarded ? this.read() : undefined;
    if (text === undefined) return;
    const verdict = judgeOccupant(MEMORY.safeParse(tryParseJson(text)).data?.identities ?? [], found);
    if (verdict === 'same') return;
    throw new RefusedError(
      'repository-missing',
      `this machine has stored backups in ${this.place}, and ${verdict === 'empty' ? 'none are' : 'another repository is'} there now`,
      `${this.endpoint === null ? 'Mount its volume' : 'Find out who has emptied the bucket'}, or put the backups back. If they were removed on purpose, add --override repository-missing once`,
    );
  }

  /** A backup does not fail for want of this memory. */
  remember(identities: readonly string[]): void {
    const { place, endpoint, file } = this;
    const text = `${JSON.stringify({ place, endpoint, identities })}\n`;
    if (this.read() === text) return;
    try {
      makeDirectories(REAL_FILES, path.dirname(file), 0o700);
      replaceDurably(REAL_FILES, file, text, 0o600);
    } catch (error) {
      this.problem = {
        message: `${file} cannot be written (${(error as NodeJS.ErrnoException).code ?? 'failed'}), so the next start would not notice that the repository is missing`,
        hint: 'Set XDG_STATE_HOME to a directory that this user can write to',
      };
    }
  }

  private read(): string | undefined {
    return orElse(() => readSmallFile(REAL_FILES, this.file, MAX_RECORD_BYTES)?.toString(), undefined);
  }
}
