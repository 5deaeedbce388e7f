import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { withBoundedAliases } from '../../system/yaml-aliases.ts';
import type { Settings } from '../../model/host-rules.ts';
import { isRecord } from '../../model/is-record.ts';
import { readPermitted } from '../../system/permission.ts';
import type { ServerFiles } from './files.ts';
import { parseHcl } from './hcl.ts';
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

/** Reads a configuration file or directory. A later file wins. */
export async function readSettingsFiles(place: string, files: ServerFiles): Promise<Settings> {
  const settings: Settings = new Map();
  for (const file of listSettingsFiles(place, files))
    for (const [key, value] of extractSettings(await parseDocument(files.read(file), file), file))
      settings.set(key, value);
  return settings;
}

/** Parses YAML or JSON, and otherwise HCL. Of several YAML documents, a pod is preferred to the first record. */
export async function parseDocument(text: string, file: string): Promise<unknown> {
  if (/\.hcl$/i.test(file)) return parseHcl(text);
  const { loadAll } = await import('js-yaml');
  try {
    const documents = withBoundedAliases(loadAll(text)).filter(isRecord);
    return documents.find((document) => document['kind'] === 'Pod') ?? documents[0] ?? parseHcl(text);
  } catch (cause) {
    if (/\.(?:ya?ml|json)$/i.test(file))
      throw new UsageError(`${file} is not valid YAML or JSON: ${(cause as Error).message.split('\n')[0]}`, NAME_IT, {
        cause,
      });
    return parseHcl(text);
  }
}

/**
 * Extracts the server's own settings from the top level of a document and from the blocks that a product names. Other
 * blocks are ignored, because a `name` there belongs to a service, a check or another member.
 */
export function extractSettings(content: unknown, file: string): Settings {
  if (!isRecord(content)) return new Map();
  const settings = scalarSettings(content);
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
    const isScalar =
      typeof value === 'string' || typeof value === 'number' || (typeof value === 'boolean' && SWITCHES.includes(key));
    if (isScalar && (only?.includes(key) ?? true)) settings.set(key, String(value));
  }
  return settings;
}
