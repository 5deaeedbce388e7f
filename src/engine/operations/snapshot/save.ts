import fs from 'node:fs';
import path from 'node:path';
import { cannotWrite, linkNew, syncDirectory } from '../../system/new-file.ts';
import { SnapshotFinder } from './find.ts';
import { ENCRYPTED_CHECK, isWholeCopy, UNCONFIRMED } from '../../disk/snapshots/check-list.ts';
import type { SnapshotOrigin } from '../../disk/snapshots/origin.ts';
import { CorruptDataError } from '../../errors.ts';
import type { LiveCluster, SnapshotOffer } from '../../live/cluster.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showSize } from '../../model/measure-words.ts';
import type { Progress } from '../../model/reading.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { withWrittenFile } from '../../system/failed-writes.ts';
import { Room } from '../../system/room.ts';
import { verifySnapshotPath } from './index.ts';
import { type ReceiveLimits, receiveSnapshot, SILENCE_MS } from './receive.ts';
import { Stamper } from './stamper.ts';

/** Each write costs a round through the thread pool, and servers send pieces of 32 KB. */
const BLOCK_BYTES = 4 * 1024 * 1024;

interface SavedFile {
  readonly path: string;
  readonly bytes: number;
}

/**
 * Writes a stream to a new file atomically, and never overwrites one. The data goes to a temporary file next to it,
 * which is checked, synced and then linked into place.
 * @param check Checks the finished file before it gets its name, and throws if it is wrong.
 * @throws {UsageError} When the file exists, or the directory cannot be written.
 */
export async function saveStream(
  file: string,
  chunks: AsyncIterable<Uint8Array>,
  check: (aside: string) => Promise<void>,
): Promise<SavedFile> {
  if (fs.existsSync(file)) throw cannotWrite(file, { code: 'EEXIST' });
  const directory = path.dirname(file);
  const aside = path.join(directory, `.${path.basename(file)}.${process.pid}.part`);
  try {
    let bytes = 0;
    await using handle = await fs.promises.open(aside, 'wx', 0o600).catch((cause: unknown) => {
      throw cannotWrite(file, cause);
    });
    const room = new Room(directory, 'the snapshot');
    for await (const chunk of chunks) {
      room.take(chunk.length);
      await handle.writeFile(chunk);
      bytes += chunk.length;
    }
    // The disk works while the file is checked. The second sync is for what the check has written.
    await Promise.all([handle.sync(), check(aside)]);
    await handle.sync();
    linkNew(aside, file);
    syncDirectory(directory);
    return { path: file, bytes };
  } catch (error) {
    throw withWrittenFile(error, aside);
  } finally {
    fs.rmSync(aside, { force: true });
  }
}

/** Each block is valid only until the next one is asked for. */
async function* inBlocks(chunks: AsyncIterable<Uint8Array>, onChunk: (bytes: number) => void): AsyncGenerator<Buffer> {
  const block = Buffer.allocUnsafe(BLOCK_BYTES);
  let bytes = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + BLOCK_BYTES - (bytes % BLOCK_BYTES));
      block.set(piece, bytes % BLOCK_BYTES);
      at += piece.length;
      bytes += piece.length;
      if (bytes % BLOCK_BYTES === 0) yield block;
    }
    onChunk(bytes);
  }
  if (bytes % BLOCK_BYTES > 0) yield block.subarray(0, bytes % BLOCK_BYTES);
}

export interface DownloadedSnapshot
  extends SavedFile, Pick<SnapshotOffer, 'id' | 'member' | 'memberName' | 'isCurrent' | 'revision'> {
  /** Of the file as it is kept, with its stamp. */
  readonly sha256: string;
  /** When its first bytes arrived. It holds no later write. */
  readonly takenAtMs: number;
  readonly report: SnapshotFileReport;
  readonly origin: SnapshotOrigin;
}

export type SnapshotSource = Pick<LiveCluster, 'takeSnapshot'>;

interface DownloadOptions extends ReceiveLimits {
  readonly progress?: Progress;
  /** Also decodes every record, as a restore would. */
  readonly isThorough?: boolean;
  /** The name for messages, if `file` is a temporary one. */
  readonly shown?: string;
}

/** Takes a snapshot of a running cluster, and verifies it before the file gets its name. */
export async function downloadSnapshot(
  cluster: SnapshotSource,
  file: string,
  options: DownloadOptions,
): Promise<DownloadedSnapshot> {
  const { timeoutMs, progress, isThorough = false, shown = file, silenceMs = SILENCE_MS } = options;
  const offer = await cluster.takeSnapshot({ timeoutMs: timeoutMs ?? silenceMs });
  const { id, member, memberName = member, revision } = offer;
  const { readers } = await SnapshotFinder.load();
  const stamp = { takenAt: new Date(), isUnconfirmed: !offer.isCurrent };
  let stamper = new Stamper(readers, stamp);
  let takenAtMs = 0;
  const onChunk = (bytes: number): void => {
    takenAtMs ||= Date.now();
    progress?.(0, 0, `${showSize(bytes)} of snapshot ${id}`);
  };
  async function* receive(): AsyncGenerator<Buffer> {
    for await (const block of inBlocks(receiveSnapshot(offer, options), onChunk)) {
      stamper.update(block);
      yield block;
    }
  }
  let kept!: Pick<DownloadedSnapshot, 'report' | 'origin' | 'sha256' | 'isCurrent'>;
  const saved = await saveStream(file, receive(), async (aside) => {
    const { report, origin } = await checkDownload(aside, shown, offer, isThorough);
    const isCurrent = offer.isCurrent && !isBehind(report, revision) && report.isUnconfirmed !== true;
    // Only its content has shown that it needs another stamp.
    if (offer.isCurrent && !isCurrent) {
      stamper = new Stamper(readers, { ...stamp, isUnconfirmed: true });
      for await (const block of fs.createReadStream(aside, { highWaterMark: BLOCK_BYTES }))
        stamper.update(block as Buffer);
    }
    const sha256 = await stamper.write(aside);
    kept = { report: withStamp(report, stamper.takenAt, isCurrent), origin, sha256, isCurrent };
  });
  return { ...saved, ...kept, id, member, memberName, takenAtMs, ...(revision && { revision }) };
}

function withStamp(report: SnapshotFileReport, takenAt: string | null, isCurrent: boolean): SnapshotFileReport {
  const { fileTime: _fileTime, ...withoutFileTime } = report;
  return {
    ...(takenAt === null ? report : { ...withoutFileTime, takenAt }),
    ...(!isCurrent && { isUnconfirmed: true }),
  };
}

/** @param revision The revision that the member had before the snapshot was requested. */
function isBehind({ state }: SnapshotFileReport, revision = 0): boolean {
  return (state?.revision ?? revision) < revision;
}

export function warnIfUnconfirmed(taken: DownloadedSnapshot): Finding[] {
  const { isCurrent, member, memberName = member, revision = 0, report } = taken;
  if (isBehind(report, revision)) {
    const behind = `the snapshot ends at revision ${report.state?.revision}, although ${memberName} was at revision ${revision}`;
    const advice = 'Do not restart that server: it may run on deleted or replaced files. Save it again with --host';
    return [finding('snapshot-behind', 'warn', behind, { fix: advice })];
  }
  const message = `no majority confirmed this snapshot, so ${memberName} may lack writes that the cluster acknowledged`;
  const fix = 'Keep it and your earlier backups, and take another one when the cluster has a leader';
  return isCurrent ? [] : [finding(UNCONFIRMED, 'warn', message, { fix })];
}

/** @throws {CorruptDataError} Unless the download is complete and is the snapshot that the member announced. */
async function checkDownload(aside: string, file: string, offered: SnapshotOffer, isThorough: boolean) {
  const { reports, findings, origins } = await verifySnapshotPath(
    aside,
    isThorough ? { depth: 'restore', readsOrigin: true } : {},
  );
  const [report] = reports;
  await offered.vouchFor?.(report?.state?.revision ?? null);
  const wrong = findings.find((finding) => finding.severity === 'error');
  // The content of an unknown state machine cannot be decoded, which says nothing against the copy.
  const isUndecodable =
    report?.checks.every(({ name, ok }) => ok ?? ['trial-restore', ENCRYPTED_CHECK].includes(name)) === true;
  if (report === undefined || !(isWholeCopy(report) || isUndecodable)) {
    const problem = wrong?.message ?? report?.verdict ?? 'nothing arrived';
    throw new CorruptDataError(
      file,
      wrong?.byteOffset ?? 0,
      `the member did not send a whole snapshot (${problem}); the file was not kept`,
      'Try again, or from another member with --endpoint',
    );
  }
  checkPosition(report, offered, file);
  return { report, origin: origins?.get(report.path) ?? {} };
}

/** @throws {CorruptDataError} If the member announced a position, and the snapshot ends at another. */
function checkPosition(report: SnapshotFileReport, offered: SnapshotOffer, file: string): void {
  if (offered.index !== null && (report.index !== offered.index || report.term !== offered.term)) {
    throw new CorruptDataError(
      file,
      0,
      `the snapshot ends at ${report.term}/${report.index}, not at ` +
        `${offered.term}/${offered.index}; the file was not kept`,
      'Try again',
    );
  }
}
