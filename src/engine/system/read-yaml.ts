// The one reader of the tool's own YAML files. Its errors name the line, and quote no value, which may be a secret.
import { CORE_SCHEMA, FAILSAFE_SCHEMA, loadAll, mergeTag, nullCoreTag } from 'js-yaml';
import type { z } from 'zod';
import { UsageError } from '../errors.ts';
import { orElse } from './or-else.ts';
import { parseTypedYaml } from './typed-yaml.ts';
import { AliasError, withBoundedAliases } from './yaml-aliases.ts';
import { findField, findLine } from './yaml-lines.ts';
import { describeIssue, describeSyntax, measureOf, type Path, valueAt } from './yaml-words.ts';

const AS_WRITTEN = { schema: FAILSAFE_SCHEMA.withTags(mergeTag, nullCoreTag) };
const TYPED = { schema: CORE_SCHEMA.withTags(mergeTag) };
const SWITCHES = new Map(Object.entries({ true: true, yes: true, false: false, no: false }));
/** Each one parses the text again. */
const MOST_LOOKUPS = 20;

export interface YamlFile {
  readonly name: string;
  /** What to do about a field that is wrong. */
  readonly hint: string;
  /** The keys whose values are written for people, and may therefore stand in typographic quotes. */
  readonly prose?: readonly string[];
  /** The default is the path with dots. */
  readonly nameField?: (path: Path, document: unknown) => string;
}

export class YamlError extends UsageError {
  constructor(
    file: string,
    readonly line: number | null,
    readonly field: string,
    readonly problem: string,
    hint: string,
  ) {
    super(`${file}${line === null ? '' : `, line ${line}`}: ${field === '' ? '' : `${field}: `}${problem}`, hint);
  }
}

/**
 * Parses a YAML or JSON text and checks it against a schema. A value is the text that was written, as for `007` or
 * `5.30`, unless the schema wants a number or a switch there. A number of milliseconds or bytes may have a unit, and a
 * choice may be in any case. Anchors and merge keys work.
 * @throws {YamlError}
 */
export function readYaml<Schema extends z.ZodType>(text: string, schema: Schema, file: YamlFile): z.output<Schema> {
  return openYaml(text, file).read(schema);
}

export interface YamlDocument {
  /** Checks the part at this path, as `readYaml` does with the whole. A mistake elsewhere does not matter. */
  readonly read: <Schema extends z.ZodType>(schema: Schema, part?: Path) => z.output<Schema>;
}

/** Parses a text once, for reading several parts of it. @throws {YamlError} If it is not YAML. */
export function openYaml(text: string, file: YamlFile): YamlDocument {
  const [document, typed] = parseDocument(text, file);
  const refuse = (path: Path, problem: string, hint = file.hint, at = path): YamlError => {
    const field = file.nameField?.(path, document) ?? path.join('.');
    return new YamlError(file.name, findLine(text, at), field, problem, hint);
  };
  const read = <Schema extends z.ZodType>(schema: Schema, part: Path = []): z.output<Schema> => {
    for (const path of findTypographic(valueAt(document, part), file.prose ?? [], part).slice(0, MOST_LOOKUPS))
      if (findField(text, path).isPlain)
        throw refuse(path, 'stands in typographic quotes', 'Replace them with straight quotes (")');
    for (;;) {
      const parsed = schema.safeParse(valueAt(document, part));
      if (parsed.success) return parsed.data;
      const issues = parsed.error.issues.map((issue) => ({ ...issue, path: [...part, ...issue.path] }));
      if (convertScalars(issues, document, typed)) continue;
      const { path, problem, unknownKey } = describeIssue(issues, document);
      if (unknownKey === undefined) throw refuse(path, problem);
      throw refuse(path, problem, `Correct or remove it: an unknown key is never ignored. ${file.hint}`, [
        ...path,
        unknownKey,
      ]);
    }
  };
  return { read };
}

/** Returns the document twice: with every value as text, and with the types that YAML sees. */
function parseDocument(text: string, { name, hint }: YamlFile): [unknown, unknown] {
  let both: unknown[][];
  try {
    const load = (each: string) => [AS_WRITTEN, TYPED].map((as) => loadAll(each, as).filter((one) => one !== null));
    both = parseTypedYaml(text, load).value;
    withBoundedAliases(both[0]?.[0]);
  } catch (cause) {
    if (cause instanceof AliasError)
      throw new YamlError(name, findLine(text, cause.path), '', cause.message, 'Write the values without aliases (*)');
    const { line, problem, advice } = describeSyntax(cause, text);
    throw new YamlError(name, line, '', `is not YAML: ${problem}`, advice);
  }
  const [[document, second] = [], [typed] = []] = both;
  if (document === undefined) throw new YamlError(name, null, '', 'is empty', hint);
  if (second === undefined) return [document, typed];
  const lines = text.split(/\r\n?|\n/);
  const first = lines.findIndex((line) => !/^(?:%|(?:---)?\s*(?:#|$))/.test(line));
  const line = lines.findIndex((each, at) => at > first && /^(?:---|\.\.\.)(?:\s|$)/.test(each)) + 1;
  throw new YamlError(name, line, '', 'a second document begins here', 'Keep one document in the file');
}

/** A word processor puts such quotes around a name or a path, and YAML takes them for a part of it. */
function findTypographic(value: unknown, prose: readonly string[], path: Path = []): Path[] {
  if (typeof value === 'string') return /^[“”„‘’].*[“”‘’]$/.test(value) ? [path] : [];
  return Object.entries(value ?? {}).flatMap(([key, inner]) =>
    prose.includes(key) ? [] : findTypographic(inner, prose, [...path, key]),
  );
}

/** Puts a number, a switch or a choice wherever the schema has missed one. Returns whether that has changed the document. */
function convertScalars(issues: readonly z.core.$ZodIssue[], document: unknown, typed: unknown, above: Path = []) {
  let hasChanged = false;
  for (const issue of issues) {
    const path = [...above, ...issue.path];
    for (const branch of issue.code === 'invalid_union' ? issue.errors : [])
      if (convertScalars(branch, document, typed, path)) hasChanged = true;
    const [written, key] = [valueAt(document, path), path.at(-1)];
    if (typeof written !== 'string' || key === undefined) continue;
    const value = convertScalar(issue, written, valueAt(typed, path), key);
    if (value === undefined || value === written) continue;
    Reflect.set(valueAt(document, path.slice(0, -1)) as object, key, value);
    hasChanged = true;
  }
  return hasChanged;
}

/** Returns what the text stands for where the schema has rejected it, or undefined. */
function convertScalar(issue: z.core.$ZodIssue, written: string, typed: unknown, key: PropertyKey): unknown {
  const choices: readonly unknown[] =
    issue.code === 'invalid_value' ? issue.values : 'options' in issue ? (issue.options ?? []) : [];
  const wanted = issue.code === 'invalid_type' ? issue.expected : typeof choices[0];
  if (wanted === 'boolean') return SWITCHES.get(written.toLowerCase());
  if (wanted !== 'number') return choices.find((each) => String(each).toLowerCase() === written.toLowerCase());
  return typeof typed === 'number' ? typed : orElse(() => measureOf(key, written)?.parse(written), undefined);
}
