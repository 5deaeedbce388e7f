import type { Answer } from '../frame/base-command.ts';
import { warningLines } from '../render/screen.ts';
import type { OtherChanges } from '../../engine/operations/change/notices.ts';

/** Shows these changes above an answer. */
export function withChanges<T>(answer: Answer<T>, { findings }: OtherChanges): Answer<T> {
  if (findings.length === 0) return answer;
  return {
    ...answer,
    findings: [...findings, ...(answer.findings ?? [])],
    screen: (style) => [...warningLines(findings, style), '', ...answer.screen(style)],
  };
}
