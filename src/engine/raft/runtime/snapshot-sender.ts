import type { MemberId } from '../core/types.ts';
import { crc32c } from '../native/crc32c.ts';
import { asFull, encodeManifest } from '../native/snapshot-manifest.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import { StorageDamagedError } from '../ports/damage.ts';
import type { SnapshotFiles, SnapshotManifest, SnapshotReader } from '../ports/snapshot-files.ts';
import type { SnapshotAck, SnapshotChunk } from '../ports/transport.ts';

const CHUNK_BYTES = 256 * 1024;
/** The bytes that may be in flight to one peer. */
const WINDOW_BYTES = 1024 * 1024;
/** The bounds of the retransmission timeout, which is twice the time that the last acknowledgement took. */
const MIN_PATIENCE_MS = 500;
const MAX_PATIENCE_MS = 8_000;
/** After so much silence the transfer counts as failed: the core then decides anew. */
const MAX_SILENCE_MS = 30_000;

interface SenderHooks {
  send(chunk: Omit<SnapshotChunk, 'from' | 'term'>): void;
  ended(to: MemberId, index: number, outcome: 'delivered' | 'failed'): void;
  failed(error: unknown): void;
}

interface Sending {
  readonly to: MemberId;
  readonly id: string;
  readonly index: number;
  reader: SnapshotReader | null;
  /** The receiver holds everything before this offset. */
  acked: number;
  /** What is sent next. */
  next: number;
  /** A range that was sent only once, up to `end`. Its acknowledgement measures the round trip. */
  timed: { readonly end: number; readonly sentMs: number } | null;
  /** The end of what was ever sent. */
  furthest: number;
  /** The usual timeout for an acknowledgement, and the factor by which missed ones extend it. */
  usualMs: number;
  patienceMs: number;
  heardMs: number;
  timer: Timer | null;
  isPumping: boolean;
  isOver: boolean;
}

/**
 * Streams snapshots to peers: chunks inside a window, go-back on loss, resumed where the receiver wants. A transfer
 * keeps the snapshot it began with; a newer one is sent only when the core asks again.
 */
export class SnapshotSender {
  private readonly sendings = new Map<MemberId, Sending>();

  constructor(
    private readonly clock: Clock,
    private readonly files: SnapshotFiles,
    /**
     * This member's lineage, which is sent with every snapshot. A snapshot from an older generation names that
     * generation in its file, but the receiver does not know it and would refuse the file.
     */
    private readonly lineage: { readonly clusterId: string; readonly generation: number },
    private readonly hooks: SenderHooks,
  ) {}

  /** The index of the oldest snapshot being sent, or null. */
  get oldestIndex(): number | null {
    return this.sendings.size === 0 ? null : Math.min(...[...this.sendings.values()].map(({ index }) => index));
  }

  /** Does nothing when a transfer to this peer runs. */
  start(to: MemberId, snapshot: { readonly id: string; readonly index: number }): void {
    if (this.sendings.has(to)) return;
    const sending: Sending = {
      to,
      id: snapshot.id,
      index: snapshot.index,
      reader: null,
      acked: 0,
      next: 0,
      timed: null,
      furthest: 0,
      usualMs: MIN_PATIENCE_MS,
      patienceMs: MIN_PATIENCE_MS,
      heardMs: this.clock.nowMs(),
      timer: null,
      isPumping: false,
      isOver: false,
    };
    this.sendings.set(to, sending);
    this.files.open(snapshot.id).then(
      (reader) => {
        sending.reader = reader;
        if (sending.isOver) return this.close(sending);
        this.listen(sending);
        this.pump(sending);
      },
      (error: unknown) => this.break(sending, error),
    );
  }

  ack(ack: SnapshotAck): void {
    const sending = this.sendings.get(ack.from);
    if (sending === undefined || sending.id !== ack.snapshotId || sending.reader === null) return;
    const { bytes } = sending.reader.manifest;
    if (ack.status !== 'go-on') return this.end(sending, ack.status === 'done' ? 'delivered' : 'failed');
    if (!Number.isSafeInteger(ack.offset) || ack.offset < 0 || ack.offset > bytes) return;
    const now = this.clock.nowMs();
    sending.heardMs = now;
    if (sending.timed !== null && ack.offset >= sending.timed.end) {
      sending.usualMs = clamp(2 * (now - sending.timed.sentMs));
      sending.timed = null;
    }
    // A repeated acknowledgement answers a duplicate, and resending would only make more. The timeout detects real
    // losses.
    if (ack.offset === sending.acked && ack.offset > 0) return;
    sending.patienceMs = sending.usualMs;
    this.listen(sending);
    // The receiver may also have started over after a restart.
    sending.next = ack.offset < sending.acked ? ack.offset : Math.max(sending.next, ack.offset);
    sending.acked = ack.offset;
    this.pump(sending);
  }

  /** The leadership is over, or the member stops. */
  cancelAll(): void {
    for (const sending of this.sendings.values()) this.drop(sending);
  }

  private listen(sending: Sending): void {
    sending.timer?.cancel();
    sending.timer = this.clock.after(sending.patienceMs, () => {
      if (sending.isOver) return;
      if (this.clock.nowMs() - sending.heardMs >= MAX_SILENCE_MS) return this.end(sending, 'failed');
      sending.next = sending.acked;
      sending.timed = null;
      sending.patienceMs = clamp(2 * sending.patienceMs);
      this.listen(sending);
      this.pump(sending);
    });
  }

  private pump(sending: Sending): void {
    if (sending.isPumping || sending.isOver) return;
    sending.isPumping = true;
    this.sendWindow(sending).then(
      () => void (sending.isPumping = false),
      (error: unknown) => this.break(sending, error),
    );
  }

  private async sendWindow(sending: Sending): Promise<void> {
    const { reader } = sending;
    if (reader === null) return;
    const { manifest } = reader;
    while (!sending.isOver) {
      const offset = sending.next;
      const isStart = offset === 0;
      if (!isStart && (offset >= manifest.bytes || offset >= sending.acked + WINDOW_BYTES)) return;
      const bytes = offset < manifest.bytes ? await reader.read(offset, CHUNK_BYTES) : new Uint8Array(0);
      if (sending.isOver) return;
      if (sending.next !== offset) continue; // an ack moved it meanwhile
      sending.next = offset + bytes.length;
      if (sending.timed === null && offset >= sending.furthest)
        sending.timed = { end: sending.next, sentMs: this.clock.nowMs() };
      sending.furthest = Math.max(sending.furthest, sending.next);
      const isLast = sending.next >= manifest.bytes;
      this.hooks.send({
        kind: 'snapshot-chunk',
        to: sending.to,
        snapshotId: sending.id,
        manifest: isStart ? this.vouchedFor(manifest) : null,
        offset,
        bytes,
        crc32c: crc32c(bytes),
        isLast,
      });
      // The first chunk is sent alone, because the receiver decides where the transfer continues.
      if (isStart) return;
    }
  }

  private vouchedFor(manifest: SnapshotManifest): Uint8Array {
    const { clusterId, generation } = this.lineage;
    return encodeManifest({ ...asFull(manifest), clusterId, generation, keyId: undefined });
  }

  private break(sending: Sending, error: unknown): void {
    if (sending.isOver) return;
    this.end(sending, 'failed');
    // Damage stops the member. A file that newer snapshots have replaced meanwhile is not damage.
    if (error instanceof StorageDamagedError) this.hooks.failed(error);
  }

  private end(sending: Sending, outcome: 'delivered' | 'failed'): void {
    this.drop(sending);
    this.hooks.ended(sending.to, sending.index, outcome);
  }

  private drop(sending: Sending): void {
    sending.isOver = true;
    sending.timer?.cancel();
    this.sendings.delete(sending.to);
    this.close(sending);
  }

  private close(sending: Sending): void {
    const { reader } = sending;
    sending.reader = null;
    reader?.close().catch((error: unknown) => this.hooks.failed(error));
  }
}

function clamp(ms: number): number {
  return Math.max(MIN_PATIENCE_MS, Math.min(MAX_PATIENCE_MS, ms));
}
