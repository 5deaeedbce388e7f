import crypto from 'node:crypto';
import type { EvidenceFile } from './evidence-schema.ts';

export const EVIDENCE_FORMAT = 'raft-inspector/evidence';
export const EVIDENCE_VERSION = 1;

/** The entries in one block of the fingerprint. Blocks start at multiples of this, so they line up between members. */
export const BLOCK_ENTRIES = 256;
/** This many entries at the end of the log have a digest of their own. */
export const TAIL_ENTRIES = 1024;

/** Everything about one member that is needed to choose a source. It is small enough to send by mail. */
export type Evidence = EvidenceFile;
/** Enough to find where two logs diverge, without their entries. */
export type LogFingerprint = Evidence['log'];
export type LogBlock = LogFingerprint['blocks'][number];
export type ConfigurationDigest = LogFingerprint['configurations'][number];
/** Describes a range of entries for people. It has no values, and only key prefixes unless there is a single entry. */
export type DoubtSummary = NonNullable<Evidence['doubt']>;

/** JSON with sorted keys and no whitespace, so that equal content gives equal bytes. */
export function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map((item) => canonicalJson(item ?? null)).join(',')}]`;
  if (value === null || typeof value !== 'object') return JSON.stringify(value) ?? 'null';
  const fields = Object.entries(value)
    .filter(([, field]) => field !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, field]) => `${JSON.stringify(name)}:${canonicalJson(field)}`);
  return `{${fields.join(',')}}`;
}

/** SHA-256, lower-case hex, over the canonical form of all fields but `digest`. */
export function canonicalDigest(body: object): string {
  const { digest: _, ...rest } = body as { digest?: string };
  return crypto.createHash('sha256').update(canonicalJson(rest)).digest('hex');
}

export function sealEvidence(body: Omit<Evidence, 'digest'>): Evidence {
  return { ...body, digest: canonicalDigest(body) };
}

/** Whether text starts like an evidence file. This recognises a file, and does not validate it. */
export function looksLikeEvidence(head: string): boolean {
  return head.trimStart().startsWith('{') && head.includes(EVIDENCE_FORMAT);
}

/** Writes one line per top-level field, with `format` first so that `looksLikeEvidence` finds it. */
export function evidenceText(evidence: Evidence): string {
  const lines = Object.entries(evidence).map(([name, value]) => `  ${JSON.stringify(name)}: ${JSON.stringify(value)}`);
  return `{\n${lines.join(',\n')}\n}\n`;
}
