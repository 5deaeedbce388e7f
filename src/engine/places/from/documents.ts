import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { readTextFile } from '../../system/text-file.ts';
import { withBoundedAliases } from '../../system/yaml-aliases.ts';
import { isRecord } from '../../model/is-record.ts';
import { isDirectory, listDirectory } from '../../system/file-source.ts';
import { readPermitted } from '../../disk/permission.ts';
import { parseHcl } from './hcl.ts';
import { NAME_IT, type Settings, toKey } from './settings.ts';

const MAX_BYTES = 1024 ** 2;
const MAX_FILES = 1000;

/** Settings without a value that are kept, as `true` or `false`: they make a server found a cluster. */
export const SWITCHES: readonly string[] = ['bootstrap', 'cluster-init'];

export function readConfiguration(file: string): string {
  return readPermitted(() => readTextFile(file, MAX_BYTES));
}

/**
 * Settings of a configuration file, or of all in a directory: `.hcl` and `.json` in the order of their names, a later
 * file over an earlier one, without directories below and editors' own files. So do Consul, Nomad and Vault.
 */
export async function settingsAt(place: string): Promise<Settings> {
  if (!isDirectory(place)) return settingsOf(await parseDocument(readConfiguration(place), place), place);
  const names = readPermitted(() => listDirectory(place)).filter(
    (name) => /\.(?:hcl|json)$/.test(name) && !/^\.?#/.test(name) && !isDirectory(path.join(place, name)),
  );
  if (names.length > MAX_FILES)
    throw new UsageError(`${place} holds ${names.length} configuration files, at most ${MAX_FILES} are read`, NAME_IT);
  const settings: Settings = new Map();
  for (const name of names)
    for (const [key, value] of await settingsAt(path.join(place, name))) settings.set(key, value);
  return settings;
}

/** YAML holds JSON too; what is neither is HCL. The first document counts that is a record. */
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
 * What a server's own configuration says, by the names of etcd's flags where they mean the same. Only what belongs to
 * the server itself counts: a `name` within another block is that of a service, a check or another member.
 */
export function settingsOf(document: unknown, file: string): Settings {
  const settings: Settings = new Map();
  if (!isRecord(document)) return settings;
  const add = (record: unknown, only?: readonly string[]): void => {
    for (const entry of Array.isArray(record) ? record.slice(0, 16) : [record])
      for (const [name, value] of Object.entries(isRecord(entry) ? entry : {}))
        if (
          (typeof value === 'string' ||
            typeof value === 'number' ||
            (typeof value === 'boolean' && SWITCHES.includes(toKey(name)))) &&
          (only === undefined || only.includes(toKey(name)))
        )
          settings.set(toKey(name), String(value));
  };
  add(document['member']); // our own members: the others are listed too
  add(document);
  add(document['client-transport-security']);
  const peers = document['peer-transport-security'];
  for (const [name, value] of Object.entries(isRecord(peers) ? peers : {}))
    if (typeof value === 'string') settings.set(`peer-${toKey(name)}`, value);
  add(document['tls'], ['ca', 'cert', 'key']);
  // Nomad: its own data-dir says where the server keeps its part, when that is not below the common directory.
  add(document['server'], ['data-dir', 'bootstrap-expect']);
  for (const kind of ['backend', 'storage']) addVaultStorage(settings, document[kind], file);
  return settings;
}

/** Vault keeps its data in Raft storage of its own, or elsewhere: then there is nothing here to read. */
function addVaultStorage(settings: Settings, storage: unknown, file: string): void {
  const value: unknown = Array.isArray(storage) ? storage[0] : storage;
  if (!isRecord(value)) return;
  const raft: unknown = Array.isArray(value['raft']) ? value['raft'][0] : value['raft'];
  const kind = Object.keys(value)[0];
  if (!isRecord(raft)) {
    throw new UsageError(
      `${file} keeps the data in storage "${kind}", which is not Raft storage`,
      'Look at the store that it names; for Consul, name the data directory of Consul',
    );
  }
  if (typeof raft['path'] === 'string') settings.set('data-dir', raft['path']);
  if (typeof raft['node_id'] === 'string') settings.set('name', raft['node_id']);
}
