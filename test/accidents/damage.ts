import fs from 'node:fs';
import path from 'node:path';
import { pickOne, seededRandom } from '../../src/engine/workflows/drill/traffic.ts';
import { type Layout, nameOf, type ProductName } from './subject.ts';

const PAGE_BYTES = 4096;
const ZEROS = Buffer.alloc(PAGE_BYTES);
const KINDS = ['deleted', 'emptied', 'cut', 'page zeroed', 'bit flipped', 'earlier copy'] as const;

/** What happens to one file. */
export interface Damage {
  readonly member: string;
  /** Relative to the data directory. */
  readonly file: string;
  readonly kind: (typeof KINDS)[number];
  /** The new length, the start of the page, or the byte whose bit is flipped. */
  readonly byteOffset: number;
  readonly bit: number;
}

/** Of five seeds, one has three members and one has a young member. The others have one member with snapshots. */
export function layoutOf(seed: number): Layout {
  return (['trio', 'young'] as const)[Math.abs(seed) % 5] ?? 'lone';
}

/** Chooses the damage to the data in `base`. Seeds 0, -1 and -2 damage nothing, one for each layout. */
export function chooseDamage(base: string, product: ProductName, seed: number): Damage[] {
  if (seed <= 0) return [];
  const random = seededRandom(`${product} ${seed}`);
  const spared = Math.floor(random() * 4);
  const isTwice = random() < 0.4;
  const victims = layoutOf(seed) === 'trio' ? [0, 1, 2].filter((at) => at !== spared) : isTwice ? [0, 0] : [0];
  const chosen: Damage[] = [];
  for (const member of victims.map(nameOf)) {
    const [now, early] = [path.join(base, 'now', member), path.join(base, 'early', member)];
    const files = filesIn(now)
      .filter((file) => !chosen.some((other) => other.member === member && other.file === file))
      .map((file) => ({ file, bytes: fs.readFileSync(path.join(now, file)) }))
      .filter(({ bytes }) => usedBytes(bytes) > 0);
    // The files that hold the data are hit more often than the small ones beside them.
    const weighted = files.flatMap((each) => Array<typeof each>(holdsData(each.bytes) ? 6 : 1).fill(each));
    const { file, bytes } = pickOne(weighted, random);
    const before = path.join(early, file);
    const hasChanged = fs.existsSync(before) && !fs.readFileSync(before).equals(bytes);
    const inside = bytes.length > PAGE_BYTES ? (['page zeroed', 'bit flipped'] as const) : [];
    const kinds = [...KINDS.filter((kind) => kind !== 'earlier copy' || hasChanged), ...inside];
    const kind = pickOne(kinds, random);
    const page = pickOne(pagesToHit(bytes), random);
    const byte = page + Math.floor(random() * usedBytes(bytes.subarray(page, page + PAGE_BYTES)));
    const byteOffset = kind === 'page zeroed' ? page : kind === 'cut' || kind === 'bit flipped' ? byte : 0;
    chosen.push({ member, file, kind, byteOffset, bit: Math.floor(random() * 8) });
  }
  return chosen;
}

/** Damages the copy of the members that is in `root`. */
export function inflict(root: string, base: string, { member, file, kind, byteOffset, bit }: Damage): void {
  const target = path.join(root, member, file);
  if (kind === 'deleted') return fs.rmSync(target);
  if (kind === 'emptied' || kind === 'cut') return fs.truncateSync(target, byteOffset);
  if (kind === 'earlier copy') return fs.copyFileSync(path.join(base, 'early', member, file), target);
  const bytes = fs.readFileSync(target);
  if (kind === 'page zeroed') bytes.fill(0, byteOffset, Math.min(bytes.length, byteOffset + PAGE_BYTES));
  else bytes.writeUInt8(bytes.readUInt8(byteOffset) ^ (1 << bit), byteOffset);
  fs.writeFileSync(target, bytes);
}

const holdsData = (bytes: Buffer): boolean => usedBytes(bytes) > 3 * PAGE_BYTES;

/**
 * Whether every file that shows a write after the earlier copy is put back or gone. Such a member is the same as one
 * that never got those writes.
 */
export function isTurnedBack(base: string, damage: readonly Damage[]): boolean {
  const [now, early] = [path.join(base, 'now', nameOf(0)), path.join(base, 'early', nameOf(0))];
  const kindOf = (file: string): string => damage.find((each) => each.file === file)?.kind ?? '';
  const showsLater = (file: string): boolean => {
    const [bytes, before] = [fs.readFileSync(path.join(now, file)), path.join(early, file)];
    if (['earlier copy', 'deleted', 'emptied'].includes(kindOf(file))) return false;
    return !fs.existsSync(before) || (holdsData(bytes) && !fs.readFileSync(before).equals(bytes));
  };
  return damage.some(({ kind }) => kind === 'earlier copy') && !filesIn(now).some(showsLater);
}

export function describeDamage({ member, file, kind, byteOffset }: Damage): string {
  return `${member}/${file} ${kind}${byteOffset > 0 ? ` at ${byteOffset}` : ''}`;
}

/** The files below a directory, relative to it and sorted. */
export function filesIn(directory: string): string[] {
  return fs
    .readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.relative(directory, path.join(entry.parentPath, entry.name)))
    .sort();
}

/** Leaves out the blank part of a large file, whose pages hold no more than headers. */
function pagesToHit(bytes: Buffer): number[] {
  const pages = usedPages(bytes);
  if (pages.length < 512) return pages;
  const isFilled = (at: number): boolean => {
    let filled = 0;
    for (let byte = at; byte < at + PAGE_BYTES; byte++) if (bytes[byte]) filled++;
    return filled > 256;
  };
  return pages.filter((at) => at === 0 || isFilled(at));
}

function usedPages(bytes: Buffer): number[] {
  const pages: number[] = [];
  for (let at = 0; at < bytes.length; at += PAGE_BYTES) {
    const page = bytes.subarray(at, at + PAGE_BYTES);
    if (!page.equals(ZEROS.subarray(0, page.length))) pages.push(at);
  }
  return pages;
}

/** The length without the zeros at the end. */
export function usedBytes(bytes: Buffer): number {
  const page = usedPages(bytes).at(-1);
  if (page === undefined) return 0;
  return page + bytes.subarray(page, page + PAGE_BYTES).findLastIndex((byte) => byte !== 0) + 1;
}
