import { createHash, randomBytes } from 'node:crypto';

/** Returns numbers in [0, 1) that depend only on the seed, so the same seed affects the same members. */
export function seededRandom(seed: string): () => number {
  let round = 0;
  return () => {
    const digest = createHash('sha256').update(`${seed}/${round}`).digest();
    round += 1;
    return digest.readUIntBE(0, 6) / 2 ** 48;
  };
}

/** @throws {RangeError} When the list is empty. */
export function pickOne<T>(list: readonly T[], random: () => number): T {
  const found = list[Math.floor(random() * list.length)];
  if (found === undefined) throw new RangeError('nothing to choose from');
  return found;
}

export function newSeed(): string {
  return String(randomBytes(3).readUIntBE(0, 3));
}
