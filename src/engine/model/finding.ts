import type { EvidenceFile } from './evidence-schema.ts';

/** Marks a finding whose message already says where it is. It is a symbol so that it stays out of JSON and digests. */
export const NAMES_PLACE = Symbol('the message names the file and the byte offset');

/** Something that an operator should know about. */
export type Finding = EvidenceFile['findings'][number] & { readonly [NAMES_PLACE]?: true };
export type Severity = Finding['severity'];

/** Fields that are not given are null. The member's label is usually filled in later, by a caller that knows it. */
export function finding(
  rule: string,
  severity: Severity,
  message: string,
  where: Partial<Pick<Finding, 'file' | 'byteOffset' | 'member' | 'fix'>> & { namesPlace?: boolean } = {},
): Finding {
  return {
    rule,
    severity,
    member: where.member ?? null,
    file: where.file ?? null,
    byteOffset: where.byteOffset ?? null,
    message,
    fix: where.fix ?? '',
    ...(where.namesPlace === true && { [NAMES_PLACE]: true }),
  };
}
