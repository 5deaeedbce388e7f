import { encodeFrame } from '../../src/engine/raft/adapters/grpc/peer-codec.ts';
import type { FrameHead } from '../../src/engine/raft/adapters/grpc/peer-codec.ts';
import { DeliverRequest, EntryKind, Lane } from '../../src/engine/raft/adapters/generated/raft_inspector/v1/peer.ts';
import { CLUSTER, heartbeat } from './transport-pair.ts';

export function frame(overrides: Partial<FrameHead> = {}): Buffer {
  const head = { clusterId: CLUSTER, generation: 1, from: 'a', to: 'b', version: 1, maxFeatureLevel: 1, ...overrides };
  return encodeFrame({ head, lane: 'control', address: '', bodies: [heartbeat(head.from, head.to, 1)] });
}

export function wireFrame(messages: DeliverRequest['messages']): Buffer {
  return Buffer.from(
    DeliverRequest.encode({
      clusterId: CLUSTER,
      generation: 1,
      from: 'a',
      to: 'b',
      version: 1,
      maxFeatureLevel: 1,
      lane: Lane.LANE_APPEND,
      address: '',
      founders: undefined,
      messages,
    }).finish(),
  );
}

export function wireAppend(indexes: readonly number[], terms: readonly number[] = indexes.map(() => 1)): Buffer {
  const entries = indexes.map((index, at) => ({
    index,
    term: terms[at] ?? 1,
    kind: EntryKind.ENTRY_KIND_COMMAND,
    wallClockMs: 0,
    payload: new Uint8Array(0),
  }));
  return wireFrame([
    { term: 2, body: { $case: 'append', value: { number: 1, prev: { index: 0, term: 0 }, entries, commit: 0 } } },
  ]);
}

/** What no member sends, as bytes on the wire. */
export const MALFORMED_FRAMES: [string, () => Buffer][] = [
  ['random bytes', () => Buffer.from('this is no frame, whatever it may look like')],
  [
    'a counter past 2^53',
    () => {
      const good = wireFrame([
        {
          term: 1,
          body: {
            $case: 'heartbeat',
            value: { commit: Number.MAX_SAFE_INTEGER, newest: 0, doubtMs: 0, hasAmnesia: false, round: 1 },
          },
        },
      ]);
      const at = good.indexOf(Buffer.from([0x08, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f]));
      good[at + 8] = 0x7f;
      return good;
    },
  ],
  ['a gap between entries', () => wireAppend([1, 3])],
  ['an entry that does not follow prev', () => wireAppend([2])],
  ['falling terms', () => wireAppend([1, 2], [2, 1])],
  ['an entry of a later term than the sender', () => wireAppend([1], [9])],
  ['too many entries', () => wireAppend(Array.from({ length: 1_025 }, (_, at) => at + 1))],
  [
    'too many messages',
    () =>
      wireFrame(Array.from({ length: 1_025 }, () => ({ term: 1, body: { $case: 'timeoutNow' as const, value: {} } }))),
  ],
  ['a message of no kind', () => wireFrame([{ term: 1, body: undefined }])],
  [
    'an unknown kind of entry',
    () =>
      wireFrame([
        {
          term: 1,
          body: {
            $case: 'append',
            value: {
              number: 1,
              prev: undefined,
              commit: 0,
              entries: [{ index: 1, term: 1, kind: 9 as EntryKind, wallClockMs: 0, payload: new Uint8Array(0) }],
            },
          },
        },
      ]),
  ],
  [
    'a chunk past 1 MiB',
    () =>
      wireFrame([
        {
          term: 1,
          body: {
            $case: 'snapshotChunk',
            value: {
              snapshotId: 's',
              manifest: undefined,
              offset: 0,
              content: new Uint8Array(1024 * 1024 + 1),
              crc32c: 0,
              isLast: true,
            },
          },
        },
      ]),
  ],
  ['an empty sender', () => frame({ from: '' })],
];
