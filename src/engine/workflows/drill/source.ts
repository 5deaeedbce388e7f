import path from 'node:path';
import { InspectorError, UsageError } from '../../errors.ts';
import { type DrillFile, drillSchema, parseDrill } from './drill-file.ts';
import { MAX_RECORD_BYTES } from './record-file.ts';
import { scenarioOf } from './scenarios/index.ts';
import { readTextFile } from '../../system/text-file.ts';
import { drillTemplate } from './template.ts';
import { commandText } from '../../model/command.ts';

/** A drill to run, and the text it came from. */
export interface DrillSource {
  readonly file: DrillFile;
  /** As written, for the report. */
  readonly text: string;
  /** Where it was read from; null: from nowhere, a scenario was named. */
  readonly name: string | null;
}

/**
 * A scenario's name, a drill file, or the record of an earlier run, which is run again: a word with a dot or a slash is
 * a file.
 * @throws {UsageError} When it is none of them.
 */
export function openDrill(word: string, seed: string | undefined): DrillSource {
  if (/[./]/.test(word)) {
    const text = readDrill(word);
    const file = parseDrill(text, word, (name) => scenarioOf(name).load);
    // What a drill file names is meant from where the file lies.
    const backup = file.backup === undefined ? undefined : path.resolve(path.dirname(word), file.backup);
    return {
      file: { ...file, ...(backup === undefined ? {} : { backup }), ...(seed === undefined ? {} : { seed }) },
      text,
      name: word,
    };
  }
  const scenario = scenarioOf(word);
  const file = drillSchema.parse({
    scenario: scenario.name,
    ...(scenario.load === undefined ? {} : { load: scenario.load }),
    ...(seed === undefined ? {} : { seed }),
  });
  return { file, text: drillTemplate(word), name: null };
}

function readDrill(file: string): string {
  let text: string;
  try {
    text = readTextFile(file, MAX_RECORD_BYTES);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    throw new UsageError(error.message, `Name a scenario or a drill file. List them: ${commandText('drill init')}`, {
      cause: error,
    });
  }
  return file.endsWith('.json') ? (recordedDrill(text) ?? text) : text;
}

/** The drill file in the record of a run; null: this is not a record. */
function recordedDrill(text: string): string | null {
  try {
    const { drillFile } = JSON.parse(text) as { drillFile?: unknown };
    return typeof drillFile === 'string' ? drillFile : null;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) return null;
    throw error;
  }
}
