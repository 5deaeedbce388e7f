import path from 'node:path';
import type { EntryRange, LogDamage, LogRecord } from '../../../../model/reading.ts';
import { FileSource } from '../../../../system/file-source.ts';
import type { LogStore } from '../log-store.ts';
import { toLogEntry } from '../raft-log.ts';
import {
  BINARY_CODEC,
  decodeBinaryLog,
  FRAME,
  FrameWalker,
  type Frame,
  FILE_HEADER_BYTES,
  type SegmentHeader,
} from './frames.ts';
import type { SegmentInfo } from './meta.ts';
import { framePayload, type SegmentPart, type SegmentSurvey, type WholePart, type BrokenPart } from './segments.ts';
import { finding, type Finding } from '../../../../model/finding.ts';

/** A listed segment with the survey of its file. If the file cannot be read, `survey` is the reason. */
export interface SurveyedSegment {
  info: SegmentInfo;
  /** Path below the member's directory. */
  name: string;
  survey: SegmentSurvey | string;
}

/** The log of a raft-wal directory: entries [MinIndex, MaxIndex] of each segment, checksums already surveyed. */
export class WalLog implements LogStore {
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

  private *segment(
    segment: SurveyedSegment,
    bounds: { from: number; to: number },
    times: boolean,
  ): IterableIterator<LogRecord> {
    const { info, name, survey } = segment;
    if (typeof survey === 'string') {
      yield {
        type: 'damage',
        fromIndex: bounds.from,
        toIndex: info.sealed ? bounds.to : null,
        file: name,
        byteOffset: 0,
        reason: survey,
      };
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
      yield {
        type: 'damage',
        fromIndex: Math.max(next, bounds.from),
        toIndex: bounds.to,
        file: name,
        byteOffset: survey.framesStopAt,
        reason,
      };
    }
  }

  private *whole(
    source: FileSource,
    segment: SurveyedSegment,
    part: WholePart,
    bounds: { from: number; to: number },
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
  const damage = (reason: string): LogDamage => ({
    type: 'damage',
    fromIndex: index,
    toIndex: index,
    file: name,
    byteOffset: frame.offset,
    reason,
  });
  if (info.Codec !== BINARY_CODEC) return damage(`codec ${info.Codec} belongs to an application and cannot be decoded`);
  const log = decodeBinaryLog(framePayload(frame));
  if (typeof log === 'string') return damage(`entry ${index} does not decode: ${log}`);
  if (log.index !== index) return damage(`the entry in the place of ${index} says index ${log.index}`);
  return toLogEntry(log, name, frame.offset, times);
}

/**
 * Null when nothing effective is lost: an unfinished last write, a batch outside the bounds, or one without entries.
 */
function brokenRecord(
  part: SegmentPart & { kind: 'broken' },
  file: string,
  bounds: { from: number; to: number },
): LogDamage | null {
  if (part.cause === 'torn' || part.entries === 0) return null;
  const fromIndex = Math.max(part.firstIndex, bounds.from);
  const end =
    part.entries === null
      ? bounds.to === Number.MAX_SAFE_INTEGER
        ? null
        : bounds.to
      : Math.min(part.firstIndex + part.entries - 1, bounds.to);
  if (fromIndex > bounds.to || (end !== null && end < fromIndex)) return null;
  return { type: 'damage', fromIndex, toIndex: end, file, byteOffset: part.from, reason: part.reason };
}

const FROM_COPY = 'Bring the file back from a copy, or recover from another member';

interface SegmentVerdict {
  torn: boolean;
  damaged: boolean;
  /** Why the library would refuse to open the log. It ignores most damage. */
  refusal: string | null;
}

/**
 * Reports the problems of a segment other than lost entries, which are log records. Only the tail segment may end in an
 * unfinished write.
 */
export function segmentFindings(segment: SurveyedSegment, isTail: boolean, findings: Finding[]): SegmentVerdict {
  const { info, name, survey } = segment;
  if (typeof survey === 'string') return unreadable(segment, survey, isTail, findings);
  const verdict: SegmentVerdict = { torn: false, damaged: false, refusal: null };
  if (isTail && !info.sealed && survey.bytes < FILE_HEADER_BYTES) return cutTail(segment, survey.bytes, findings);
  const problem = headerProblem(survey.header, info);
  if (problem !== null && survey.parts.length > 0) {
    findings.push(
      finding('wal-segment-header', 'error', `the header of segment ${info.file} cannot be right: ${problem}`, {
        file: name,
        byteOffset: 0,
        fix: FROM_COPY,
      }),
    );
    verdict.damaged = true;
    verdict.refusal = `${name}: ${problem}`;
  }
  for (const part of survey.parts) if (part.kind === 'broken') brokenPart(part, segment, isTail, verdict, findings);
  indexArray(survey, info, name, verdict, findings);
  return verdict;
}

function unreadable(
  { info, name }: SurveyedSegment,
  problem: string,
  isTail: boolean,
  findings: Finding[],
): SegmentVerdict {
  const lost = info.sealed
    ? `entries ${info.MinIndex}..${info.MaxIndex} are lost`
    : `entries from ${info.BaseIndex} on, if any, are lost`;
  const silent = isTail && !info.sealed ? '; the library would make a new empty one and say nothing' : '';
  findings.push(
    finding('wal-segment-missing', 'error', `segment ${info.file} cannot be read (${problem}): ${lost}${silent}`, {
      file: name,
      fix: FROM_COPY,
    }),
  );
  return { torn: false, damaged: true, refusal: isTail && !info.sealed ? null : `${name}: ${problem}` };
}

/**
 * Reports a tail that ends inside its header. A crash right after its creation causes that, but so does a lost file.
 */
function cutTail({ info, name }: SurveyedSegment, bytes: number, findings: Finding[]): SegmentVerdict {
  const message =
    `the tail segment ${info.file} is ${bytes} bytes, shorter than its header: ` +
    `entries from ${info.BaseIndex} on, if it held any, are lost`;
  findings.push(
    finding('torn-tail', 'warn', message, {
      file: name,
      byteOffset: 0,
      fix: 'Compare with the other members: recover pick shows whether they hold more',
    }),
  );
  return { torn: true, damaged: false, refusal: null };
}

function headerProblem(header: SegmentHeader | string, info: SegmentInfo): string | null {
  if (typeof header === 'string') return header;
  const id = info.ID.toString(16).padStart(16, '0');
  if (header.baseIndex !== info.BaseIndex)
    return `it says base index ${header.baseIndex}, the segment list ${info.BaseIndex}`;
  if (header.id !== id) return `it says id ${header.id}, the segment list ${id}`;
  return header.codec === info.Codec ? null : `it says codec ${header.codec}, the segment list ${info.Codec}`;
}

function brokenPart(
  part: BrokenPart,
  { info, name }: SurveyedSegment,
  isTail: boolean,
  verdict: SegmentVerdict,
  findings: Finding[],
): void {
  if (part.cause === 'torn' && isTail && !info.sealed) {
    verdict.torn = true;
    const message = `the log ends in an unfinished write after entry ${part.firstIndex - 1}: ${part.reason}`;
    findings.push(
      finding('torn-tail', 'warn', message, {
        file: name,
        byteOffset: part.from,
        fix: 'None needed: the server drops it at its next start',
      }),
    );
    return;
  }
  verdict.damaged = true;
  if (part.entries !== 0) return; // the log record reports it
  findings.push(
    finding(
      'wal-batch-damaged',
      'error',
      `a batch without entries (the index of a sealed segment) is damaged: ${part.reason}`,
      { file: name, byteOffset: part.from, fix: FROM_COPY },
    ),
  );
  verdict.refusal ??= `the index of segment ${info.file} is damaged`;
}

/** The library looks entries up in the index array of a sealed segment, where the list says it is. */
function indexArray(
  survey: SegmentSurvey,
  info: SegmentInfo,
  name: string,
  verdict: SegmentVerdict,
  findings: Finding[],
): void {
  if (!info.sealed || info.IndexStart === 0 || survey.parts.some((part) => part.kind === 'broken')) return;
  if (survey.indexStart === info.IndexStart) return;
  verdict.damaged = true;
  verdict.refusal ??= `the index of segment ${info.file} is not where the segment list says`;
  findings.push(
    finding(
      'wal-index-misplaced',
      'error',
      `the index of the segment is at ${survey.indexStart}, the segment list says ${info.IndexStart}`,
      { file: name, byteOffset: survey.indexStart, fix: FROM_COPY },
    ),
  );
}
