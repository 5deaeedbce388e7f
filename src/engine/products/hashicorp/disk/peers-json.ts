import type { RaftServer } from './configuration.ts';

/** What raft makes of the text of a `peers.json`. */
export type PeersText =
  | { kind: 'servers'; servers: RaftServer[] }
  /** The form of raft protocol 2 and older. */
  | { kind: 'addresses' }
  /** `says` is the reason in the words of Go's decoder, empty where they cannot be foretold. */
  | { kind: 'refused'; says: string };

const FIELDS = { id: 'ID', address: 'Address', non_voter: 'bool' } as const;

/**
 * Reads it as the server does (hashicorp/raft peersjson.go `ReadConfigJSON`): Go's decoder takes the first JSON value
 * of the text and leaves the rest, ignores the case of keys and skips those it does not know.
 */
export function readPeersText(text: string): PeersText {
  // Not trim(): a byte order mark is no space to Go.
  const trimmed = text.replace(/^[ \t\r\n]+/, '');
  if (trimmed === '') return { kind: 'refused', says: 'EOF' };
  let value: unknown;
  try {
    value = JSON.parse(firstValue(trimmed));
  } catch {
    return { kind: 'refused', says: '' };
  }
  if (value === null) return { kind: 'servers', servers: [] };
  if (!Array.isArray(value)) return mismatch(value, 'value of type []raft.configEntry');
  const items: unknown[] = value;
  if (items.length > 0 && items.every((item) => typeof item === 'string')) return { kind: 'addresses' };
  const servers: RaftServer[] = [];
  for (const item of items) {
    if (item !== null && (typeof item !== 'object' || Array.isArray(item)))
      return mismatch(item, 'value of type raft.configEntry');
    const server = toServer((item ?? {}) as Record<string, unknown>);
    if ('kind' in server) return server;
    servers.push(server);
  }
  return { kind: 'servers', servers };
}

function toServer(item: Record<string, unknown>): RaftServer | PeersText {
  const found: Record<keyof typeof FIELDS, unknown> = { id: '', address: '', non_voter: false };
  for (const [key, value] of Object.entries(item)) {
    const field = key.toLowerCase();
    if (!isField(field) || value === null) continue;
    const wanted = field === 'non_voter' ? 'boolean' : 'string';
    const type = field === 'non_voter' ? 'bool' : `raft.Server${FIELDS[field]}`;
    if (typeof value !== wanted) return mismatch(value, `struct field configEntry.${field} of type ${type}`);
    found[field] = value;
  }
  return { id: String(found.id), address: String(found.address), suffrage: found.non_voter === true ? 1 : 0 };
}

function isField(name: string): name is keyof typeof FIELDS {
  return Object.hasOwn(FIELDS, name);
}

function mismatch(value: unknown, into: string): PeersText {
  const kind = Array.isArray(value) ? 'array' : typeof value === 'boolean' ? 'bool' : typeof value;
  return { kind: 'refused', says: `json: cannot unmarshal ${kind} into Go ${into}` };
}

/** The text up to the end of its first value; all of it where that cannot be told. */
function firstValue(text: string): string {
  if (!/^[[{]/.test(text)) return /^-?\d+(?:\.\d+)?|^"(?:[^"\\]|\\.)*"|^[a-z]+/.exec(text)?.[0] ?? text;
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"|[[\]{}]/g)) {
    if (token.startsWith('"')) continue;
    depth += token === '[' || token === '{' ? 1 : -1;
    if (depth === 0) return text.slice(0, index + 1);
  }
  return text;
}
