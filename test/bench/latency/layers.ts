// Shows what the members of the embedded engine were doing while writes were slow.
import fs from 'node:fs';
import { percentile } from '../../../src/engine/workflows/bench/measures.ts';

/** A start and an end, in milliseconds since 1970. */
export type Span = readonly [from: number, to: number];

/** Trimming leaves no time stamp. It begins when the file is renamed, and is assumed to end within this time. */
const TRIM_MS = 1000;

/** A write counts for the first of these that it overlaps. */
const LAYERS = {
  collection: 'a major collection of V8',
  sync: 'the sync of a snapshot file',
  write: 'reading the state into that file',
  trim: 'the second after it, with the trim',
  none: 'none of these',
};
type Layer = keyof typeof LAYERS;

export interface TimedWrite {
  readonly ms: number;
  readonly layer: Layer;
}

export function attribute(writes: readonly Span[], snapshotFiles: readonly string[]): TimedWrite[] {
  const files = snapshotFiles.map((file) => fs.statSync(file));
  const collections = fs.readFileSync(process.env['BENCH_COLLECTIONS_FILE']!, 'utf8').split('\n').slice(0, -1);
  const spans: Record<Layer, Span[]> = {
    collection: collections.map((line) => JSON.parse(line) as Span),
    sync: files.map(({ mtimeMs, ctimeMs }) => [mtimeMs, ctimeMs]),
    write: files.map(({ birthtimeMs, mtimeMs }) => [birthtimeMs || mtimeMs, mtimeMs]),
    trim: files.map(({ ctimeMs }) => [ctimeMs, ctimeMs + TRIM_MS]),
    none: [[0, Infinity]],
  };
  return writes.map(([from, to]) => ({
    ms: to - from,
    layer: (Object.keys(LAYERS) as Layer[]).find((layer) => spans[layer].some(([a, b]) => a < to && from < b))!,
  }));
}

const p99Ms = (writes: readonly TimedWrite[]): number =>
  percentile(
    writes.map(({ ms }) => ms),
    99,
  );

/** Prints a table over the runs with a snapshot. */
export function printLayers(runs: readonly (readonly TimedWrite[])[]): void {
  const slowest = runs.flatMap((writes) => writes.toSorted((a, b) => b.ms - a.ms).slice(0, writes.length / 100));
  console.log('\n| writes during | share of all writes | share of the slowest 1% | p99 of all other writes |');
  console.log('|---|---:|---:|---:|');
  for (const [name, title] of Object.entries(LAYERS)) {
    const share = (writes: readonly TimedWrite[]): string =>
      `${((100 * writes.filter(({ layer }) => layer === name).length) / writes.length).toFixed(1)}%`;
    const others = runs.map((writes) => p99Ms(writes.filter(({ layer }) => layer !== name)));
    console.log(`| ${title} | ${share(runs.flat())} | ${share(slowest)} | ${percentile(others, 50).toFixed(1)} ms |`);
  }
}
