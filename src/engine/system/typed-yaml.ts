import { describeInvisible } from '../model/invisible-characters.ts';

/** Every line that is indented costs another pass over the text, so their number is limited by its size. */
const MAX_PARSED_CHARS = 8 * 1024 * 1024;
const MAX_LINES = 1000;
const MAX_INDENT = 200;

export interface TypedYaml<T> {
  readonly value: T;
  /** Translates an offset in the text that was parsed into one in the text that was given. */
  readonly offsetOf: (parsed: number) => number;
}

export interface ParserError extends Error {
  reason?: string;
  mark?: { line: number; column: number };
  /** A clause that names the likely cause. */
  suspicion?: string;
}

/**
 * Parses YAML as people type it, and as the parser of etcd and Kubernetes accepts it: a line inside brackets or quotes
 * may have any indentation. YAML 1.2 forbids that, so such lines are indented before `parse` sees them.
 * @throws {Error} The error of `parse`. Its `suspicion` names an invisible character if that is the likely cause.
 */
export function parseTypedYaml<T>(given: string, parse: (text: string) => T): TypedYaml<T> {
  const lines = given.split(/(?<=\n|\r(?!\n))/);
  const deepest = lines.reduce((most, line) => Math.max(most, /^[ -]*/.exec(line)?.[0].length ?? 0), 0);
  const padding = ' '.repeat(Math.min(deepest + 1, MAX_INDENT));
  const padded = new Set<number>();
  const starts: number[] = [];
  const offsetOf = (parsed: number): number =>
    starts.reduce((offset, start) => offset - Math.min(Math.max(parsed - start, 0), padding.length), parsed);
  for (let text = given; ;) {
    try {
      return { value: parse(text), offsetOf };
    } catch (cause) {
      const error = cause as ParserError;
      const line = error.mark?.line;
      if (line === undefined) throw error;
      const hasRoom = padded.size < Math.min(MAX_LINES, MAX_PARSED_CHARS / text.length);
      if (error.reason !== 'deficient indentation' || padded.has(line) || line >= lines.length || !hasRoom)
        throw withCause(error, lines, line, padded);
      starts.push(lines.slice(0, line).reduce((sum, { length }) => sum + length, 0));
      padded.add(line);
      lines[line] = padding + lines[line];
      text = lines.join('');
    }
  }
}

/** A parser often notices a fault only in a later line. */
function withCause(
  error: ParserError,
  lines: readonly string[],
  line: number,
  padded: ReadonlySet<number>,
): ParserError {
  const suspect = [line, line - 1].find((at) => describeInvisible(lines[at] ?? '') !== null);
  let cause = '';
  if (suspect !== undefined) cause = `; line ${suspect + 1} has ${describeInvisible(lines[suspect] ?? '')}`;
  else if (padded.has(line) || padded.has(line - 1)) {
    let first = padded.has(line) ? line : line - 1;
    while (padded.has(first - 1)) first -= 1;
    cause = `; a bracket or quote before line ${first + 1} may not be closed`;
  }
  return Object.assign(error, { suspicion: cause });
}
