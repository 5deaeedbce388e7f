import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../errors.ts';
import type { DrillRecord } from '../../model/drill-record.ts';
import { writeNewFile } from '../recover/case/case-directory.ts';
import { pageOfDrill } from './page.ts';
import { renderHtml } from '../../report/html.ts';
import { renderJunit } from '../../report/junit.ts';
import { renderMarkdown } from '../../report/markdown.ts';
import { makeDirectory, RECORD_FILE } from './history.ts';
import { HISTORY_FILE } from './traffic.ts';

/** Checks that the results can be written, before the drill spends its time. @throws {UsageError} */
export function prepareResults(directory: string): void {
  makeDirectory(directory, '--output');
  const taken = fs.readdirSync(directory);
  if (taken.includes(RECORD_FILE))
    throw new UsageError(
      `${directory} holds the results of an earlier drill`,
      'Name a new directory with --output: nothing is overwritten',
    );
}

/** Writes the record, the history of the clients, and the report in every format. */
export function writeResults(
  directory: string,
  record: DrillRecord,
  past: readonly DrillRecord[],
  historyFile: string,
): void {
  const page = pageOfDrill(record, past);
  fs.copyFileSync(historyFile, path.join(directory, HISTORY_FILE), fs.constants.COPYFILE_EXCL);
  const files = {
    'drill.yaml': record.drillFile,
    'report.html': renderHtml(page),
    'report.md': renderMarkdown(page),
    'junit.xml': renderJunit(page),
    // The record is written last, so its presence shows that the other files are complete.
    [RECORD_FILE]: `${JSON.stringify(record, null, 1)}\n`,
  };
  for (const [name, text] of Object.entries(files)) writeNewFile(path.join(directory, name), text);
}
