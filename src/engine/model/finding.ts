import type { EvidenceFile } from './evidence-schema.ts';

/** Something that an operator should know about. */
export type Finding = EvidenceFile['findings'][number];
export type Severity = Finding['severity'];

/** Fields that are not given are null. The member's label is usually filled in later, by a caller that knows it. */
export function finding(
  rule: string,
  severity: Severity,
  message: string,
  where: { file?: string | null; byteOffset?: number | null; member?: string | null; fix?: string } = {},
): Finding {
  return {
    rule,
    severity,
    member: where.member ?? null,
    file: where.file ?? null,
    byteOffset: where.byteOffset ?? null,
    message,
    fix: where.fix ?? '',
  };
}
