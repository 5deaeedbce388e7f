import {
  type FileSetting,
  type FileValue,
  joinItems,
  type Settings,
  splitItems,
  typedValue,
} from '../../model/host-rules.ts';
import { isRecord } from '../../model/is-record.ts';

const RETRY_JOIN = 'retry-join';
/** The entries of Consul's earlier files, to which a later file only adds. */
export const SHADOWED_RETRY_JOIN = 'earlier.retry-join';
/** Nomad does not start if its server block has `server_join` and one of these older settings. */
const OLDER_JOIN_KEYS = ['retry_join', 'start_join', 'retry_max', 'retry_interval'];
export const HAS_OLDER_JOIN = 'server.has-older-join';

/** Reads the addresses that an agent joins. Those in Nomad's client block are for the client alone. */
export function addJoinList(settings: Settings, content: Readonly<Record<string, unknown>>): void {
  const server = block(content['server']);
  const ofNomad = (key: string): unknown => block(server['server_join'])[key] ?? server[key];
  const append = (name: string, items: readonly string[]): void => {
    if (items.length > 0) settings.set(name, joinItems([...new Set([...splitItems(settings.get(name)), ...items])]));
  };
  if (content['retry_join'] != null) append(SHADOWED_RETRY_JOIN, splitItems(settings.get(RETRY_JOIN)));
  const list = ofNomad('retry_join') ?? content['retry_join'];
  if (list != null) settings.set(RETRY_JOIN, joinItems(listTexts(list)));
  // These have the names of their flags.
  append('join', listTexts(ofNomad('start_join') ?? content['start_join']));
  append('retry-join-wan', listTexts(content['retry_join_wan']));
  append('join-wan', listTexts(content['start_join_wan']));
  if (OLDER_JOIN_KEYS.some((key) => key in server)) settings.set(HAS_OLDER_JOIN, 'true');
}

function listTexts(value: unknown): string[] {
  return [value].flat().filter((item) => typeof item === 'string');
}

/** In JSON that is converted from HCL, a block is a list of one record. */
function block(value: unknown): Record<string, unknown> {
  const first: unknown = Array.isArray(value) ? value[0] : value;
  return isRecord(first) ? first : {};
}

export function consulSetting(name: string, value: string | null, settings: ReadonlyMap<string, string>): FileSetting {
  return { path: [name.replaceAll('-', '_')], value: fileValue(name, value, settings), isMerged: true };
}

export function nomadSetting(name: string, value: string | null, settings: ReadonlyMap<string, string>): FileSetting {
  const setting = consulSetting(name, value, settings);
  const inJoin = settings.has(HAS_OLDER_JOIN) ? ['server'] : ['server', 'server_join'];
  const blocks = name === RETRY_JOIN ? inJoin : name === 'bootstrap-expect' ? ['server'] : [];
  return { ...setting, path: [...blocks, ...setting.path] };
}

/** A later storage block replaces an earlier one as a whole. */
export function vaultSetting(name: string, value: string | null, settings: ReadonlyMap<string, string>): FileSetting {
  const inStorage = name === 'name' ? 'node_id' : name === 'data-dir' ? 'path' : null;
  const block = settings.get('ha-storage') === 'raft' ? 'ha_storage' : 'storage';
  return inStorage === null
    ? consulSetting(name, value, settings)
    : { path: [block, 'raft', inStorage], value, isMerged: false };
}

function fileValue(name: string, value: string | null, settings: ReadonlyMap<string, string>): FileValue | null {
  if (name !== RETRY_JOIN || value === null) return /name$|-id$/.test(name) ? value : typedValue(value);
  // A list in a later file may replace the earlier ones, so it repeats them.
  return [...new Set([...splitItems(settings.get(name)), ...splitItems(value)])];
}
