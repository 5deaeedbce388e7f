// Generates the listings of repositories that have grown in different ways.
import crypto from 'node:crypto';
import { LogSummary } from '../../src/engine/workflows/repository/history/logs.ts';
import type { Contents } from '../../src/engine/workflows/repository/history/types.ts';
import { nameHistory, type SnapshotRecord, tagCluster } from '../../src/engine/workflows/repository/record.ts';
import type { Segment } from '../../src/engine/workflows/repository/segment.ts';

export const CONTENT = Buffer.from('a stand-in for a snapshot or a segment');
const SHA256 = crypto.hash('sha256', CONTENT, 'hex');
const TAG = tagCluster({ clusterId: 'c1', recipients: [] });
const HOUR_MS = 3_600_000;

export interface Shape {
  /** The number of segments after each snapshot. */
  readonly segments: number;
  /** After so many snapshots, a new history or timeline begins. */
  readonly perHistory?: number;
  readonly perTimeline?: number;
  readonly isIdle?: boolean;
  readonly format?: 1;
  /** Every so many snapshots, one has lost its object, the next one its record, and the third a segment. */
  readonly perLoss?: number;
}

export const SHAPES: Readonly<Record<string, Shape>> = {
  'one log': { segments: 2 },
  'an idle cluster': { segments: 0, isIdle: true },
  'many histories': { segments: 1, perHistory: 2 },
  'many timelines': { segments: 1, perHistory: 2, perTimeline: 4 },
  'much damage': { segments: 2, perHistory: 7, perLoss: 4 },
  'format 1': { segments: 1, perHistory: 3, format: 1 },
};

/** One snapshot for each hour before `nowMs`. */
export function generateBackups(count: number, shape: Shape, nowMs: number) {
  const { perHistory = Infinity, perTimeline = Infinity, perLoss = Infinity, format = 2 } = shape;
  const [records, objects, segments] = [[] as SnapshotRecord[], [] as string[], [] as Segment[]];
  let history = '';
  for (let n = 0; n < count; n++) {
    const takenMs = nowMs - (count - n) * HOUR_MS;
    const takenAt = new Date(takenMs).toISOString();
    const name = `${takenAt.replaceAll(/[-:.]/g, '')}-0000abcd`;
    const [index, timeline] = [1000 + (shape.isIdle ? 0 : n * shape.segments), 1 + Math.floor(n / perTimeline)];
    if (n % perHistory === 0) history = format === 1 ? `${name}-${TAG}` : nameHistory(name, timeline, TAG);
    const loss = perLoss < Infinity && n < count - perLoss ? n % perLoss : null;
    const object = `snapshots/${name}.snap`;
    if (loss !== 0) objects.push(object);
    if (loss !== 1)
      records.push({
        ...{ format, object, bytes: CONTENT.length, sha256: SHA256, recipients: [], takenAt, product: 'etcd' },
        ...{ clusterId: 'c1', members: ['a'], addresses: ['a:2379'], index, term: 2, revision: index },
        history: n % perHistory === 0 ? history : null,
        ...(format !== 1 && { timeline }),
      });
    for (let at = loss === 2 ? 2 : 1; at <= shape.segments; at++) {
      const tip = { index: index + at, term: 2, digest: '00000000' };
      segments.push({ name: '', bytes: 0, history, first: tip.index, tip, atMs: takenMs + at * 1000, isJoined: false });
    }
  }
  return { records, objects, segments };
}

export function summarize({ records, objects, segments }: ReturnType<typeof generateBackups>): Contents {
  const expired = { snapshots: [], logs: {} };
  const summary = new LogSummary(
    records.map(({ index }) => index),
    expired,
  );
  for (const segment of segments) summary.add(segment);
  const sizes = new Map(objects.map((name) => [name, CONTENT.length]));
  const nothing = { unreadable: [], damaged: new Map(), shipped: null, refusal: null };
  return { records, sizes, logs: summary.logs, expired, hasRevisions: true, ...nothing };
}
