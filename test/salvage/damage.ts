import fs from 'node:fs';
import path from 'node:path';
import { pickOne, seededRandom } from '../../src/engine/workflows/drill/traffic.ts';
import { decodeMetas, findNewPages, PAGE_BYTES, readUsed, type TreePage, walkTree } from './bolt-pages.ts';
import { type Base, between } from './subject.ts';

const SECTOR_BYTES = 512;
export const KINDS = ['lost write', 'torn write', 'zeroed block', 'cut file'] as const;

export interface Damage {
  /** Relative to the data directory. */
  readonly file: string;
  readonly kind: (typeof KINDS)[number];
  readonly byteOffset: number;
  /** Zero for a cut. */
  readonly bytes: number;
  /** What the page at `byteOffset` is. */
  readonly target: string;
}

type Aim = Pick<TreePage, 'id' | 'usedBytes'> & { readonly name: string };
type Random = () => number;

function pickWeighted<T>(choices: readonly (readonly [weight: number, choice: T])[], random: Random): T {
  const all = choices.flatMap(([weight, choice]) => Array<T>(weight).fill(choice));
  return pickOne(all, random);
}

/** Groups of pages, each with its weight. A power cut hits the last transaction, and a failing disk hits any page. */
function listAims(file: Buffer, kind: Damage['kind']): [number, Aim[]][] {
  const [newer] = decodeMetas(file);
  if (newer === undefined) throw new Error('the base has no meta page');
  const written = new Set(findNewPages(file).map(({ id }) => id));
  const pages = walkTree(file, newer).pages.map((page) => {
    const role = page.bucket === '' ? 'root page' : `${page.isLeaf ? 'leaf' : 'branch'} of ${page.bucket}`;
    return { ...page, name: written.has(page.id) ? `${role} of the last transaction` : role };
  });
  const other = (id: number, name: string): Aim => ({ id, usedBytes: PAGE_BYTES, name });
  const metas = [0, 1].map((id) => ({ id, usedBytes: 80, name: `${id === newer.page ? 'newer' : 'older'} meta page` }));
  const isWrite = kind === 'lost write' || kind === 'torn write';
  const groups: [number, Aim[]][] = [
    [isWrite ? 8 : 2, pages.filter(({ id }) => written.has(id))],
    [isWrite ? 7 : 10, pages],
    [2, pages.filter(({ isLeaf }) => !isLeaf)],
    [kind === 'cut file' ? 0 : 1, pages.filter(({ bucket }) => bucket === '')],
    [kind === 'cut file' ? 0 : 2, metas],
    [kind === 'cut file' ? 8 : 0, pages.toSorted((a, b) => b.id - a.id).slice(0, 12)],
    [1, newer.freelist === null ? [] : [other(newer.freelist, 'list of free pages')]],
    [1, Array.from({ length: newer.highWater }, (_, id) => other(id, 'any page'))],
  ];
  return groups.filter(([, aims]) => aims.length > 0);
}

function drawExtent(kind: Damage['kind'], { id, usedBytes }: Aim, random: Random): [byteOffset: number, bytes: number] {
  const [start, whole] = [id * PAGE_BYTES, Math.ceil(usedBytes / PAGE_BYTES) * PAGE_BYTES];
  const sector = SECTOR_BYTES * between(0, Math.ceil(usedBytes / SECTOR_BYTES) - 1, random);
  const isAtStart = random() < 0.5;
  if (kind === 'lost write') return [start, whole];
  if (kind === 'torn write') return isAtStart ? [start, sector + SECTOR_BYTES] : [start + sector, whole - sector];
  if (kind === 'cut file') return [isAtStart ? start : start + sector, 0];
  const bytes = SECTOR_BYTES * 2 ** between(0, 11, random);
  return [start + sector - (sector % Math.min(bytes, PAGE_BYTES)), bytes];
}

/** The bytes that a damage leaves in its place. */
function readReplacement(base: Base, { file, kind, byteOffset, bytes }: Damage): Buffer {
  if (kind === 'zeroed block') return Buffer.alloc(bytes);
  const before = fs.readFileSync(path.join(base.directory, 'before', path.basename(file)));
  return before.subarray(byteOffset, byteOffset + bytes);
}

/** A quarter of the seeds have two damages. Every damage changes its file. */
export function chooseDamage(base: Base, files: readonly string[], seed: number): Damage[] {
  const random = seededRandom(`salvage ${seed}`);
  return Array.from({ length: random() < 0.25 ? 2 : 1 }, () => {
    const file = (random() < 0.35 ? files[1] : undefined) ?? files[0] ?? '';
    const kind = pickWeighted(
      KINDS.map((each) => [each === 'cut file' ? 1 : 2, each] as const),
      random,
    );
    const content = readUsed(path.join(base.directory, 'data', file));
    const aims = listAims(content, kind);
    for (;;) {
      const aim = pickOne(pickWeighted(aims, random), random);
      const [byteOffset, wanted] = drawExtent(kind, aim, random);
      const damage = { file, kind, byteOffset, bytes: Math.min(wanted, content.length - byteOffset), target: aim.name };
      const replaced = content.subarray(byteOffset, byteOffset + damage.bytes);
      if (kind === 'cut file' || !readReplacement(base, damage).equals(replaced)) return damage;
    }
  });
}

/** From this seed on, every second ten also has holes in the log. */
const FIRST_SEED_WITH_HOLES = 50;
/** The holes stay in this share of the log, which the db has applied, because the ledger knows no entries. */
const SHARE_WITH_HOLES = 0.7;

/** Zeroes one to three places in etcd's log. Its first block is spared, because only that says whose log it is. */
export function chooseLogHoles(base: Base, seed: number): Damage[] {
  if (base.recipe.product !== 'etcd' || seed < FIRST_SEED_WITH_HOLES || Math.floor(seed / 10) % 2 === 0) return [];
  const random = seededRandom(`holes ${seed}`);
  const directory = 'member/wal';
  const segment = fs.readdirSync(path.join(base.directory, 'data', directory)).find((name) => name.endsWith('.wal'));
  const file = `${directory}/${segment}`;
  const content = fs.readFileSync(path.join(base.directory, 'data', file));
  const used = content.indexOf(Buffer.alloc(PAGE_BYTES));
  const blocks = Math.floor((used * SHARE_WITH_HOLES) / PAGE_BYTES);
  return Array.from({ length: between(1, 3, random) }, () => ({
    file,
    kind: 'zeroed block',
    byteOffset: PAGE_BYTES * between(1, blocks, random),
    bytes: SECTOR_BYTES * 2 ** between(0, 6, random),
    target: 'entries of the log',
  }));
}

/** Damages the copy of the base's data that is in `data`. */
export function inflict(base: Base, data: string, damage: Damage): void {
  const fd = fs.openSync(path.join(data, damage.file), 'r+');
  try {
    const left = fs.fstatSync(fd).size - damage.byteOffset;
    if (left <= 0) return;
    if (damage.kind === 'cut file') fs.ftruncateSync(fd, damage.byteOffset);
    else fs.writeSync(fd, readReplacement(base, damage), 0, Math.min(damage.bytes, left), damage.byteOffset);
  } finally {
    fs.closeSync(fd);
  }
}

export function describeDamage({ file, kind, byteOffset, bytes, target }: Damage): string {
  const place = `byte ${byteOffset} (page ${Math.floor(byteOffset / PAGE_BYTES)}, ${target})`;
  return `${path.basename(file)}: ${kind}${bytes > 0 ? ` of ${bytes} bytes` : ''} at ${place}`;
}
