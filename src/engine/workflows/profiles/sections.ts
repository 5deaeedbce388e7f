// A slip in the syntax makes a whole file invalid. Its indentation still shows which profile the slip is in.
import { UsageError } from '../../errors.ts';
import { PROFILE } from './schema.ts';

/** Each profile is parsed again with all that are before it. */
const MOST_SECTIONS = 200;
const NAME = /^ +([\w.-]+):(?:\s+[&{#].*|\s*)$/;

interface Section {
  readonly name: string;
  readonly from: number;
}

/**
 * Parses each profile with the valid ones above it, whose anchors it may use. The other lines are left empty, so that
 * errors keep their line. Returns null if it is not certain where each profile begins.
 */
export function parseSections<T>(text: string, parse: (text: string) => T): Map<string, T | UsageError> | null {
  const lines = text.split(/\r\n?|\n/);
  const sections = findSections(lines);
  if (sections === null) return null;
  const parsed = new Map<string, T | UsageError>();
  let valid = lines.slice(0, sections[0]?.from);
  for (const [at, { name, from }] of sections.entries()) {
    const own = lines.slice(from, sections[at + 1]?.from);
    try {
      parsed.set(name, parse([...valid, ...own].join('\n')));
      valid = [...valid, ...own];
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      parsed.set(name, error);
      valid = [...valid, ...own.map(() => '')];
    }
  }
  return parsed;
}

/** A line that is no name, or that is a key of profiles, belongs to the profile above it however it is indented. */
function findSections(lines: readonly string[]): Section[] | null {
  const [head, first] = lines.filter((line) => !/^(?:---)?\s*(?:#|$)/.test(line));
  if (!/^profiles:\s*(?:#|$)/.test(head ?? '') || first === undefined || !NAME.test(first)) return null;
  const depth = first.search(/\S/);
  const sections = lines.flatMap((line, from) => {
    const name = line.search(/\S/) === depth ? NAME.exec(line)?.[1] : undefined;
    return name === undefined || (line !== first && name in PROFILE.shape) ? [] : [{ name, from }];
  });
  return sections.length > MOST_SECTIONS ? null : sections;
}
