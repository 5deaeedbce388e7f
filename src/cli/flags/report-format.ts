import { UsageError } from '../../engine/errors.ts';

/** The file formats of a report. */
export type ReportFormat = 'md' | 'html' | 'json' | 'junit';

const BY_ENDING: Readonly<Record<string, ReportFormat>> = {
  html: 'html',
  htm: 'html',
  md: 'md',
  markdown: 'md',
  json: 'json',
  xml: 'junit',
};

/**
 * The format that `--format` asks for, otherwise the one for the file extension, otherwise Markdown.
 * @throws {UsageError} When the command has no such format, or the flag and the extension disagree.
 */
export function reportFormat(
  asked: string | undefined,
  file: string | undefined,
  offered: readonly ReportFormat[],
): ReportFormat {
  const ending =
    file === undefined || file === '-' ? undefined : BY_ENDING[/\.([a-z]+)$/i.exec(file)?.[1]?.toLowerCase() ?? ''];
  const format = offered.find((format) => format === asked) ?? (asked === undefined ? ending : undefined) ?? 'md';
  if (ending !== undefined && asked !== undefined && ending !== format)
    throw new UsageError(
      `--format ${asked} does not fit the file name ${file}`,
      'Leave out --format: the file extension sets the format',
    );
  if (!offered.includes(format))
    throw new UsageError(
      `${file ?? format}: this report cannot be written as ${format}`,
      `Choose one of ${offered.join(', ')}`,
    );
  return format;
}
