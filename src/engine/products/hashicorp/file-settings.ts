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
/** Nomad does not start if its server block has `server_join` and one of these older settings. */
const OLDER_JOIN_KEYS = ['retry_join', 'start_join', 'retry_max', 'retry_interval'];
const HAS_OLDER_JOIN = 'server.has-older-join';

/** Reads the addresses that an agent joins. Those in Nomad's client block are for the client alone. */
export function addJoinList(settings: Settings, content: Readonly<Record<string, unknown>>): void {
  const server = block(content['server']);
  const list = block(server['server_join'])['retry_join'] ?? server['retry_join'] ?? content['retry_join'];
  if (list != null) settings.set(RETRY_JOIN, joinItems([list].flat().filter((item) => typeof item === 'string')));
  if (OLDER_JOIN_KEYS.some((key) => key in server)) settings.set(HAS_OLDER_JOIN, 'true');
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
