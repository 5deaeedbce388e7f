import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../errors.ts';
import type { DrillRecord } from '../../model/drill-record.ts';
import { writeNewFile } from '../recover/case/case-directory.ts';
import { pageOfDrill } from '../../report/drill-page.ts';
import { renderHtml } from '../../report/html.ts';
import { renderJunit } from '../../report/junit.ts';
import { renderMarkdown } from '../../report/markdown.ts';
import { makeDirectory } from './history.ts';
import { HISTORY_FILE } from './history-file.ts';

const RECORD_FILE = 'record.json';

/** Makes sure that results can be written, before an hour's work is done. @throws {UsageError} */
export function prepareResults(directory: string): void {
  makeDirectory(directory, '--output');
  const taken = fs.readdirSync(directory);
  if (taken.includes(RECORD_FILE))
    throw new UsageError(
      `${directory} holds the results of an earlier drill`,
      'Name a new directory with --output: nothing is overwritten',
    );
}

/** Writes everything that a run leaves: its record, the history of its clients, and the report in every form. */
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
    // Last: where there is a record, the rest is there.
    [RECORD_FILE]: `${JSON.stringify(record, null, 1)}\n`,
  };
  for (const [name, text] of Object.entries(files)) writeNewFile(path.join(directory, name), text);
}
