import path from 'node:path';
import { InspectorError, CorruptDataError, UnreadableError } from '../../../../errors.ts';
import { finding } from '../../../../model/finding.ts';
import { FileSource, listDirectory } from '../../../../system/file-source.ts';
import { openCheckedBolt } from '../bolt-findings.ts';
import { describeFailure, type LogStore, noteOpening, type StoreRead } from '../log-store.ts';
import { lostStableState, readStableState } from '../stable-store.ts';
import {
  guessSegmentList,
  META_FILE,
  parseSegmentFileName,
  readSegmentList,
  type SegmentInfo,
  STABLE_BUCKET,
} from './meta.ts';
import { surveySegment, type SegmentSurvey, type WholePart, type BrokenPart } from './segments.ts';
import { storeReader } from '../member-report.ts';
import type { EntryRange, LogRecord, LogDamage } from '../../../../model/reading.ts';
import { toLogEntry, toLogDamage } from '../raft-log.ts';
import {
  decodeBinaryLog,
  FRAME,
  FrameWalker,
  type Frame,
  FILE_HEADER_BYTES,
  type SegmentHeader,
  framePayload,
  BINARY_CODEC,
} from './frames.ts';

type Bounds = Required<EntryRange>;

/** A listed segment with the survey of its file. If the file cannot be read, `survey` is the reason. */
export interface SurveyedSegment {
  info: SegmentInfo;
  /** Path below the member's directory. */
  name: string;
  survey: SegmentSurvey | string;
}

/** The log of a raft-wal directory: entries [MinIndex, MaxIndex] of each segment, checksums already surveyed. */
class WalLog implements LogStore {
  readonly newestFile: string;

  constructor(
    private readonly root: string,
    private readonly segments: readonly SurveyedSegment[],
  ) {
    this.newestFile = segments.at(-1)?.name ?? '';
  }

  *records(range: EntryRange, times: boolean): IterableIterator<LogRecord> {
    const [from, to] = [range.from ?? 0, range.to ?? Number.MAX_SAFE_INTEGER];
    for (const segment of this.segments) {
      const { info } = segment;
      const bounds = {
        from: Math.max(from, info.MinIndex),
        to: Math.min(to, info.sealed ? info.MaxIndex : Number.MAX_SAFE_INTEGER),
      };
      if (bounds.from <= bounds.to) yield* this.segment(segment, bounds, times);
    }
  }

  private *segment(segment: SurveyedSegment, bounds: Bounds, times: boolean): IterableIterator<LogRecord> {
    const { info, name, survey } = segment;
    if (typeof survey === 'string') {
      yield toLogDamage(name, 0, [bounds.from, info.sealed ? bounds.to : null], survey);
      return;
    }
    using source = FileSource.open(path.join(this.root, name), name);
    let next = info.BaseIndex;
    for (const part of survey.parts) {
      if (part.kind === 'whole') yield* this.whole(source, segment, part, bounds, times);
      else {
        const damage = brokenRecord(part, name, bounds);
        if (damage !== null) yield damage;
      }
      next = part.firstIndex + (part.entries ?? 0);
    }
    if (info.sealed && next <= bounds.to && survey.parts.at(-1)?.kind !== 'broken') {
      const reason = `the segment ends before entry ${next}, the segment list has it up to ${info.MaxIndex}`;
      yield toLogDamage(name, survey.framesStopAt, [Math.max(next, bounds.from), bounds.to], reason);
    }
  }

  private *whole(
    source: FileSource,
    segment: SurveyedSegment,
    part: WholePart,
    bounds: Bounds,
    times: boolean,
  ): IterableIterator<LogRecord> {
    if (part.firstIndex + part.entries <= bounds.from) return;
    const walker = new FrameWalker(source, part.from);
    let index = part.firstIndex;
    for (let frame = walker.next(); frame !== null && frame.offset < part.to; frame = walker.next()) {
      if (frame.type !== FRAME.entry) continue;
      if (index > bounds.to) return;
      if (index >= bounds.from) yield decodeFrame(frame, index, segment, times);
      index++;
    }
  }
}

function decodeFrame(frame: Frame, index: number, { info, name }: SurveyedSegment, times: boolean): LogRecord {
  const damage = (reason: string): LogDamage => toLogDamage(name, frame.offset, [index, index], reason);
  if (info.Codec !== BINARY_CODEC) return damage(`codec ${info.Codec} belongs to an application and cannot be decoded`);
  const log = decodeBinaryLog(framePayload(frame));
  if (typeof log === 'string') return damage(`entry ${index} does not decode: ${log}`);
  if (log.index !== index) return damage(`the entry in the place of ${index} says index ${log.index}`);
  return toLogEntry(log, name, frame.offset, times);
}

/**
 * Null when nothing effective is lost: an unfinished last write, a batch outside the bounds, or one without entries.
 */
function brokenRecord(part: BrokenPart, file: string, bounds: Bounds): LogDamage | null {
  if (part.cause === 'torn' || part.entries === 0) return null;
  const fromIndex = Math.max(part.firstIndex, bounds.from);
  const limit = bounds.to === Number.MAX_SAFE_INTEGER ? null : bounds.to;
  const end = part.entries === null ? limit : Math.min(part.firstIndex + part.entries - 1, bounds.to);
  if (fromIndex > bounds.to || (end !== null && end < fromIndex)) return null;
  return toLogDamage(file, part.from, [fromIndex, end], part.reason);
}

const FROM_COPY = 'Bring the file back from a copy, or recover from another member';

/**
 * Reports the problems of a segment other than lost entries, which are log records. Only the tail segment may end in an
 * unfinished write. A refusal is recorded only where the library would not open the log: it ignores most damage.
 * @param isTail It is the last segment, and not sealed.
 */
function checkSegment(segment: SurveyedSegment, isTail: boolean, read: StoreRead): void {
  const { info, name, survey } = segment;
  if (typeof survey === 'string') return unreadable(segment, survey, isTail, read);
  if (isTail && survey.bytes < FILE_HEADER_BYTES) return cutTail(segment, survey.bytes, read);
  const problem = headerProblem(survey.header, info);
  if (problem !== null && survey.parts.length > 0) {
    const message = `the header of segment ${info.file} cannot be right: ${problem}`;
    read.findings.push(finding('wal-segment-header', 'error', message, { file: name, byteOffset: 0, fix: FROM_COPY }));
    read.parts.damaged = true;
    read.parts.refusal ??= `${name}: ${problem}`;
  }
  for (const part of survey.parts) if (part.kind === 'broken') brokenPart(part, segment, isTail, read);
  indexArray(survey, segment, read);
}

function unreadable({ info, name }: SurveyedSegment, problem: string, isTail: boolean, read: StoreRead): void {
  const lost = info.sealed
    ? `entries ${info.MinIndex}..${info.MaxIndex} are lost`
    : `entries from ${info.BaseIndex} on, if any, are lost`;
  const silent = isTail ? '; the library would make a new empty one and say nothing' : '';
  const message = `segment ${info.file} cannot be read (${problem}): ${lost}${silent}`;
  read.findings.push(finding('wal-segment-missing', 'error', message, { file: name, fix: FROM_COPY }));
  read.parts.damaged = true;
  if (!isTail) read.parts.refusal ??= `${name}: ${problem}`;
}

/**
 * Reports a tail that ends inside its header. A crash right after its creation causes that, but so does a lost file.
 */
function cutTail({ info, name }: SurveyedSegment, bytes: number, { parts, findings }: StoreRead): void {
  const message =
    `the tail segment ${info.file} is ${bytes} bytes, shorter than its header: ` +
    `entries from ${info.BaseIndex} on, if it held any, are lost`;
  const fix = 'Compare with the other members: recover pick shows whether they hold more';
  findings.push(finding('torn-tail', 'warn', message, { file: name, byteOffset: 0, fix }));
  parts.torn = true;
}

function headerProblem(header: SegmentHeader | string, info: SegmentInfo): string | null {
  if (typeof header === 'string') return header;
  const id = info.ID.toString(16).padStart(16, '0');
  if (header.baseIndex !== info.BaseIndex)
    return `it says base index ${header.baseIndex}, the segment list ${info.BaseIndex}`;
  if (header.id !== id) return `it says id ${header.id}, the segment list ${id}`;
  return header.codec === info.Codec ? null : `it says codec ${header.codec}, the segment list ${info.Codec}`;
}

function brokenPart(part: BrokenPart, { info, name }: SurveyedSegment, isTail: boolean, read: StoreRead): void {
  const { parts, findings } = read;
  const where = { file: name, byteOffset: part.from };
  if (part.cause === 'torn' && isTail) {
    parts.torn = true;
    const message = `the log ends in an unfinished write after entry ${part.firstIndex - 1}: ${part.reason}`;
    const fix = 'None needed: the server drops it at its next start';
    findings.push(finding('torn-tail', 'warn', message, { ...where, fix }));
    return;
  }
  parts.damaged = true;
  if (part.entries !== 0) return; // the log record reports it
  const message = `a batch without entries (the index of a sealed segment) is damaged: ${part.reason}`;
  findings.push(finding('wal-batch-damaged', 'error', message, { ...where, fix: FROM_COPY }));
  parts.refusal ??= `the index of segment ${info.file} is damaged`;
}

/** The library looks entries up in the index array of a sealed segment, where the list says it is. */
function indexArray(survey: SegmentSurvey, { info, name }: SurveyedSegment, { parts, findings }: StoreRead): void {
  if (!info.sealed || info.IndexStart === 0 || survey.parts.some((part) => part.kind === 'broken')) return;
  if (survey.indexStart === info.IndexStart) return;
  parts.damaged = true;
  parts.refusal ??= `the index of segment ${info.file} is not where the segment list says`;
  const byteOffset = survey.indexStart;
  const message = `the index of the segment is at ${byteOffset}, the segment list says ${info.IndexStart}`;
  findings.push(finding('wal-index-misplaced', 'error', message, { file: name, byteOffset, fix: FROM_COPY }));
}

/** hashicorp/raft with raft-wal: segment files, and term, vote and segment list in wal-meta.db. */
export const raftWalReader = storeReader('raft-wal', readParts);

function readParts(read: StoreRead): void {
  const { layout, parts } = read;
  const names = listDirectory(path.join(layout.root, layout.log)).filter((name) => parseSegmentFileName(name) !== null);
  const list = readWalMeta(read) ?? guessSegmentList(names);
  noteStrayFiles(names, list, read);
  const segments = list.map((info) => survey(info, read));
  for (const segment of segments) checkSegment(segment, segment === segments.at(-1) && !segment.info.sealed, read);
  parts.log = new WalLog(layout.root, segments);
  if (parts.refusal !== null) noteOpening(parts, { starts: false, says: null });
}

/** Reads the segment list, the term and the vote. Returns null if the list is lost and has to be guessed. */
function readWalMeta(read: StoreRead): SegmentInfo[] | null {
  const { layout, parts } = read;
  const file = layout.stable;
  try {
    using source = FileSource.open(path.join(layout.root, file), file);
    const { bolt } = openCheckedBolt(source, read);
    parts.stable = readStableState(bolt.bucket(STABLE_BUCKET), 'little-endian');
    const list = readSegmentList(bolt);
    if (typeof list !== 'string') return list;
    throw new CorruptDataError(file, 0, list);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    lostMeta(file, error, read);
    return null;
  }
}

function lostMeta(file: string, error: InspectorError, { parts, findings }: StoreRead): void {
  const { problem, byteOffset } = describeFailure(error);
  if (parts.stable.isPending === true) parts.stable = lostStableState(problem);
  parts.damaged = true;
  parts.refusal = `${file} cannot be read: ${problem}`;
  const message = `segment list, term and vote cannot be read: ${problem}; the segments were taken in the order of their names`;
  const fix = 'Start no server on this directory: it would take it for a new one and may delete the segments';
  findings.push(finding('wal-meta-lost', 'error', message, { file, byteOffset, fix }));
}

function survey(info: SegmentInfo, { layout, parts, options }: StoreRead): SurveyedSegment {
  const name = layout.log === '.' ? info.file : `${layout.log}/${info.file}`;
  let result: SegmentSurvey | string;
  try {
    using source = FileSource.open(path.join(layout.root, name), name);
    parts.files.push(source);
    result = surveySegment(source, info.BaseIndex);
    options.progress?.(source.size, source.size, name);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    result = error instanceof UnreadableError ? error.problem : error.message;
  }
  return { info, name, survey: result };
}

/** Segments that the list does not name are left-overs that the library deletes at its next start. */
function noteStrayFiles(names: readonly string[], list: readonly SegmentInfo[], { layout, findings }: StoreRead): void {
  const listed = new Set(list.map((info) => info.file));
  const stray = names.filter((name) => !listed.has(name));
  if (stray.length === 0) return;
  const file = layout.log === '.' ? (stray[0] ?? META_FILE) : `${layout.log}/${stray[0]}`;
  const message = `${stray.length} segment files are not in the segment list and were not read`;
  findings.push(finding('wal-stray-segment', 'info', message, { file }));
}
