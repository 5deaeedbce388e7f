import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { withBoundedAliases } from '../../system/yaml-aliases.ts';
import { type ParserError, parseTypedYaml } from '../../system/typed-yaml.ts';
import { describeInvisible } from '../../model/invisible-characters.ts';
import type { Grammar, Settings } from '../../model/host-rules.ts';
import { isRecord } from '../../model/is-record.ts';
import { readPermitted } from '../../system/permission.ts';
import type { ServerFiles } from './files.ts';
import { HclError, isJson, parseHcl } from './hcl.ts';
import { HOST_RULES, NAME_IT, SWITCHES, toKey } from './launch.ts';

const MAX_FILES = 1000;
const MAX_BLOCK_RECORDS = 16;

/**
 * Returns a configuration file, or all `.hcl` and `.json` files in a directory. As in Consul, Nomad and Vault, they are
 * in the order of their names, and subdirectories and editors' backups are skipped.
 */
export function listSettingsFiles(place: string, files: ServerFiles): string[] {
  if (files.kind(place) !== 'directory') return [place];
  const found = readPermitted(() => files.list(place))
    .filter((name) => /\.(?:hcl|json)$/.test(name) && !/^\.?#/.test(name))
    .map((name) => path.join(place, name));
  if (found.length > MAX_FILES)
    throw new UsageError(`${place} holds ${found.length} configuration files, at most ${MAX_FILES} are read`, NAME_IT);
  return found.filter((file) => files.kind(file) !== 'directory');
}

/** A file that its server would refuse too. */
export class GrammarError extends UsageError {}

/**
 * Adds the settings of a configuration file or directory. A later file wins.
 * @param grammar Null if the program is not known.
 */
export async function addSettingsFiles(
  settings: Settings,
  place: string,
  files: ServerFiles,
  grammar: Grammar | null,
): Promise<void> {
  for (const file of listSettingsFiles(place, files))
    addSettings(settings, await parseDocument(files.read(file), file, grammar), file);
}

/** Reads a configuration that consists of one file or directory. */
export async function readSettingsFiles(place: string, files: ServerFiles, grammar: Grammar | null): Promise<Settings> {
  const settings: Settings = new Map();
  await addSettingsFiles(settings, place, files, grammar);
  return completed(settings, place);
}

/** Applies the rules that need all files of a configuration. */
export function completed(settings: Settings, place: string): Settings {
  for (const rules of HOST_RULES) rules.completeSettings(settings, place);
  return settings;
}

/**
 * Parses a file by one grammar, and never tries another.
 * @param grammar That of the program which reads the file. Null if it is not known.
 * @throws {GrammarError}
 */
export async function parseDocument(text: string, file: string, grammar: Grammar | null): Promise<unknown> {
  const isYaml = (grammar ?? detectGrammar(text, file)) === 'yaml';
  try {
    return isYaml ? await parseYaml(text) : parseHcl(text);
  } catch (cause) {
    const { message, reason, mark, suspicion = '' } = cause as ParserError;
    if (reason === undefined && !(cause instanceof HclError)) throw cause;
    throw new GrammarError(
      `${file} is not valid ${isJson(text) ? 'JSON' : isYaml ? 'YAML' : 'HCL'}: ` +
        `${mark === undefined ? '' : `line ${mark.line + 1}: `}${reason ?? message}${suspicion}`,
      'Correct the file, or name the data directory itself',
      { cause },
    );
  }
}

/** Goes by the ending of the name, or else by the first line that is not a comment. */
function detectGrammar(text: string, file: string): Grammar {
  if (/\.ya?ml$/i.test(file)) return 'yaml';
  if (/\.(?:hcl|json)$/i.test(file)) return 'hcl';
  const first = text.split(/[\r\n]/).find((line) => !/^\s*(?:#|$)/.test(line)) ?? '';
  return /^\s*(?:---|%YAML|-\s|["']?[\w.-]+["']?\s*:)/.test(first) ? 'yaml' : 'hcl';
}

/**
 * Parses YAML as etcd and the kubelet do, with merge keys, the integers of YAML 1.1, and a repeated key winning. Of
 * several documents, a pod is preferred to the first record.
 */
async function parseYaml(text: string): Promise<unknown> {
  const { CORE_SCHEMA, intYaml11Tag, loadAll, mergeTag } = await import('js-yaml');
  const options = { schema: CORE_SCHEMA.withTags(mergeTag, intYaml11Tag), json: true };
  const documents = withBoundedAliases(parseTypedYaml(text, (each) => loadAll(each, options)).value);
  const records = documents.filter(isRecord);
  if (records.length === 0 && documents.some((document) => document !== null)) {
    const invisible = describeInvisible(text);
    const reason = `expected lines of the form "name: value"${invisible === null ? '' : `; the file has ${invisible}`}`;
    throw Object.assign(new Error(reason), { reason });
  }
  return records.find((document) => document['kind'] === 'Pod') ?? records[0] ?? {};
}

/**
 * Adds the server's own settings from the top level of a document and from the blocks that a product names. Other
 * blocks are ignored, because a `name` there belongs to a service, a check or another member.
 */
export function addSettings(settings: Settings, content: unknown, file: string): Settings {
  if (!isRecord(content)) return settings;
  for (const [key, value] of scalarSettings(content)) settings.set(key, value);
  const readBlock = (name: string, only?: readonly string[]): Settings => scalarSettings(content[name], only);
  for (const rules of HOST_RULES) rules.addNestedSettings(settings, { file, content, readBlock });
  return settings;
}

/** In JSON that is converted from HCL, a block can be a list of records. */
function scalarSettings(block: unknown, only?: readonly string[]): Settings {
  const settings: Settings = new Map();
  const records: unknown[] = Array.isArray(block) ? block.slice(0, MAX_BLOCK_RECORDS) : [block];
  for (const [name, value] of records.filter(isRecord).flatMap((record) => Object.entries(record))) {
    const key = toKey(name);
    const isScalar = typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
    if (!isScalar || only?.includes(key) === false) continue;
    settings.set(key, SWITCHES.includes(key) ? switchValue(String(value)) : String(value));
  }
  return settings;
}

/** YAML 1.1 has more words for a boolean. They are converted only here, so that a member can be called `y`. */
function switchValue(word: string): string {
  if (/^(?:y|yes|on|true)$/i.test(word)) return 'true';
  return /^(?:n|no|off|false)$/i.test(word) ? 'false' : word;
}
