// `snapshot rehearse --shell`. Standard output belongs to the shell, so everything else goes to stderr.
import { EXIT } from '../../engine/errors.ts';
import type { Finding } from '../../engine/model/finding.ts';
import { describeStateAsOf, type StateAsOf } from '../../engine/model/state-as-of.ts';
import type { Isolation } from '../../engine/model/verify-report.ts';
import {
  type ContainedCopy,
  type ContainedCopyOptions,
  withContainedCopy,
} from '../../engine/operations/rehearse/contained-copy.ts';
import { runOperatorShell } from '../../engine/operations/rehearse/operator-shell.ts';
import type { Answer } from '../frame/base-command.ts';
import { manner, showOnStderr, showWarning } from '../frame/output-options.ts';
import { isTerminal } from '../frame/output.ts';
import { findingLines, hang } from '../render/screen.ts';

export interface CopyShellData {
  product: string;
  server: string;
  asOf: StateAsOf;
  isolation: Isolation;
  shellExit: number;
}

/**
 * @param findings Those of the backup, which are complete once the copy serves.
 * @param onStart Is called just before the shell starts.
 */
export async function openCopyShell(
  options: ContainedCopyOptions,
  findings: readonly Finding[],
  onStart: () => void,
): Promise<Answer<CopyShellData>> {
  const { quiet, verbose, format } = manner();
  const isTyped = isTerminal(0);
  const say = (text: string): void => showOnStderr((style) => (quiet ? [] : hang(style, '', text)));
  const data = await withContainedCopy(options, async (copy) => {
    const { product, connection, software, asOf, isolation } = copy;
    let isOpen = true;
    void copy.ended.then((reason) => isOpen && showWarning(`The copy has ended: ${reason}. Leave this shell`));
    const greet = (): void => {
      onStart();
      showOnStderr((style) =>
        findingLines(
          findings.filter(({ severity }) => verbose || severity !== 'info'),
          style,
        ),
      );
      say(describeCopy(copy));
      if (isTyped) say('Your startup files were not read. Type exit to remove the copy and all that you change in it.');
    };
    try {
      const shellExit = await runOperatorShell(
        { product, connection },
        { onStart: greet, output: format === 'table' ? 1 : 2 },
      );
      return { product: product.name, server: software, asOf, isolation, shellExit };
    } finally {
      isOpen = false;
    }
  });
  // In a terminal, the exit code is only that of whatever was typed last.
  const hasFailed = !isTyped && data.shellExit !== 0;
  say(hasFailed ? `The shell exited with ${data.shellExit}. The copy is removed.` : 'The copy is removed.');
  return { data, findings, findingsDecide: false, exits: hasFailed ? [EXIT.findings] : [], screen: () => [] };
}

function describeCopy({ software, place, asOf }: ContainedCopy): string {
  return `The clients in this shell reach a copy, and not your cluster: ${software} ${place}, as of ${describeStateAsOf(asOf)}.`;
}
