import type { Finding } from '../../engine/model/finding.ts';
import type { ManualStep } from '../../engine/model/old-members.ts';
import { findingLines, hang } from './screen.ts';
import type { Lines, Style } from './style.ts';

/** Steps to do by hand under a heading that says where. A command is never wrapped, because it is copied. */
export function* manualLines(heading: string, steps: readonly ManualStep[], style: Style): Lines {
  if (steps.length === 0) return;
  yield* hang(style, '  ', heading);
  for (const { text, command } of steps) {
    yield* hang(style, '    - ', text);
    for (const line of command?.split('\n') ?? []) yield `      ${line}`;
  }
}

/** The findings that are more than information. */
export function warningLines(findings: readonly Finding[], style: Style): Lines {
  return findingLines(
    findings.filter(({ severity }) => severity !== 'info'),
    style,
  );
}
