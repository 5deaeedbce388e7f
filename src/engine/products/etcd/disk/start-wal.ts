import { finding, type Finding } from '../../../model/finding.ts';
import type { Judgement, Refusal } from './refusal.ts';
import type { MemberParts } from './member-parts.ts';
import { SERVER_MAX_RECORD_BYTES } from './wal-frame.ts';
import type { WalDamage } from './wal-scan.ts';

const TOO_LARGE = 'wal: max entry size limit exceeded';

/**
 * What etcd makes of the log's records. Releases up to 3.4, and 3.5.0 to 3.5.4, refuse a record of 10 MiB or more,
 * whole or not: they write it, and do not read it again.
 * @see etcd v3.4.23, wal/decoder.go; v3.5.5, server/wal/decoder.go
 */
export function walRefusal({ log: { survey } }: MemberParts, minor: number): Judgement {
  const { damages, metadataConflict, oversized } = survey;
  const hasLimit = minor < 0 ? null : minor <= 4 ? true : minor === 5 ? null : false;
  if (oversized && hasLimit === true) {
    const { file, byteOffset, bytes } = oversized;
    return { why: `a record of the log has ${bytes} bytes`, says: TOO_LARGE, file, byteOffset, fix: LARGE_FIX };
  }
  let starts: boolean | null = oversized && hasLimit === null ? null : true;
  for (const damage of damages) {
    const { server, claimedBytes } = damage;
    if (server === 'refuses') return refusalOf(damage);
    if (server !== null) continue;
    if (claimedBytes >= SERVER_MAX_RECORD_BYTES && hasLimit === true) return { ...refusalOf(damage), says: TOO_LARGE };
    if (claimedBytes < SERVER_MAX_RECORD_BYTES || hasLimit === null) starts = null;
  }
  if (metadataConflict)
    return {
      why: 'a segment belongs to another member or cluster',
      says: 'wal: conflicting metadata found',
      ...metadataConflict,
      rule: 'wal-metadata-conflict',
    };
  return starts;
}

const LARGE_FIX = 'etcd 3.5.5 and later start from it; for older ones `recover plan` rebuilds the log';

/** Within 3.5 it depends on the patch release, which the data does not tell. */
export function oversizedFindings({ log: { survey } }: MemberParts, minor: number): Finding[] {
  if (!survey.oversized || minor !== 5) return [];
  const { bytes, ...place } = survey.oversized;
  const message = `a record of the log has ${bytes} bytes: etcd 3.5.0 to 3.5.4 do not start from it ("${TOO_LARGE}")`;
  return [finding('wal-record-too-large', 'warn', message, { ...place, fix: `Start it with 3.5.5 or later` })];
}

const CHECKSUM = { record: 'walpb: crc mismatch', chain: 'wal: crc mismatch' } as const;

function refusalOf({ reason, checksum, segment, byteOffset }: WalDamage): Refusal {
  return { why: reason, says: checksum && CHECKSUM[checksum], file: segment.name, byteOffset };
}
