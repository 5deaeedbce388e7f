// The entry of the restore drill in the catalogue. It breaks no cluster, so it needs none of the stages.
import { UsageError } from '../../../errors.ts';
import { commandText, placeholder } from '../../../model/command.ts';
import { RESTORE_DRILL } from '../../../model/drill-names.ts';

export const RESTORE_TITLE = 'Your own backup is restored in isolation, and checked';

export const DEFAULT_LIMITS = { rtoMs: 3_600_000, rpoMs: 24 * 3_600_000 } as const;

export function needsBackupError(): UsageError {
  return new UsageError('the drill restore needs a backup', 'Name it with --repo <repository> or --snapshot <file>');
}

/** The drill file of a restore drill. The backup and the targets are given as flags. */
export function restoreTemplate(): string {
  const flags = { repo: placeholder('repository'), host: [placeholder('spares')] };
  return [
    `# ${RESTORE_TITLE}.`,
    `# Run it with: ${commandText('drill run', [placeholder('this file')], flags)}`,
    'version: 1',
    `scenario: ${RESTORE_DRILL}`,
    '# What the report calls it.',
    `title: ${JSON.stringify(RESTORE_TITLE)}`,
    '# A seed draws the point to restore from the retained range. Without one, the newest state is restored.',
    '# seed: 2027-q1',
    "# Commands of your own, with the product's client pointed at the copy. Any exit code but 0 fails the drill.",
    'checks: []',
    "# A missed objective ends the run with exit 10. Times are in milliseconds, and these are the tool's defaults.",
    `# objectives: {rtoMs: ${DEFAULT_LIMITS.rtoMs}, rpoMs: ${DEFAULT_LIMITS.rpoMs}}`,
    '# For the report; none of it is judged.',
    'service: null',
    'environment: null',
    '# As your auditors call them; no compliance is claimed.',
    'controls: []',
    '# Action items. Those of the last run are carried over until they are closed here.',
    'followUps: []',
    '',
  ].join('\n');
}
