import fs from 'node:fs';
import path from 'node:path';
import { FileSource, isFile, listDirectory } from '../../../system/file-source.ts';
import { decodeServers, type RaftServer, type Suffrage } from '../disk/configuration.ts';
import { snapshotMetaSchema } from '../disk/snapshot-meta.ts';
import type { RaftLayout } from '../disk/layout.ts';
import { readVaultState } from '../disk/vault-state.ts';
import { rewriteBolt, withKey } from '../../../formats/bbolt/write/fresh-file-from.ts';
import { encodePeers } from '../write/msgpack-bytes.ts';
import { writeSynced } from '../write/snapshot-files.ts';
import { encodeVaultConfiguration } from '../write/vault-config.ts';
import { moved, type Moves } from './moved-servers.ts';

const MAX_META_BYTES = 4 << 20;

interface StoredServer {
  Suffrage: Suffrage;
  ID: string;
  Address: string;
}

/** The `meta.json` files that name a server which moves, below the data directory. The state beside them names none. */
export function metasToMove({ root, snapshots }: RaftLayout, moves: Moves): string[] {
  if (snapshots.directory.startsWith('..')) return [];
  return listDirectory(path.join(root, snapshots.directory))
    .map((id) => `${snapshots.directory}/${id}/meta.json`)
    .filter((name) => isFile(path.join(root, name)) && movedMeta(textOf(path.join(root, name), name), moves) !== null);
}

export function buildMeta(dataDir: string, into: string, name: string, moves: Moves): void {
  const text = movedMeta(textOf(path.join(dataDir, name), name), moves);
  fs.mkdirSync(path.dirname(path.join(into, name)), { recursive: true });
  writeSynced(path.join(into, name), text ?? '', 0o644);
}

function textOf(file: string, name: string): string {
  using source = FileSource.open(file, name);
  return source.read(0, MAX_META_BYTES).toString('utf8');
}

/** Null where no server moves, or where raft itself could not read it. Fields we do not know stay, in their order. */
function movedMeta(text: string, moves: Moves): string | null {
  let stored: Record<string, unknown>;
  try {
    stored = JSON.parse(text) as Record<string, unknown>;
  } catch {
    return null; // raft skips a snapshot whose meta.json it cannot read
  }
  const meta = snapshotMetaSchema.safeParse(stored);
  if (!meta.success) return null;
  const { Configuration, Peers } = meta.data;
  const servers = (Configuration?.Servers ?? []).map(({ Suffrage, ID, Address }): RaftServer => ({
    id: ID,
    address: Address,
    suffrage: Suffrage,
  }));
  const old = servers.length > 0 ? servers : Peers ? (decodeServers(Buffer.from(Peers, 'base64')) ?? []) : [];
  const now = old.map((server) => moved(server, moves));
  if (now.every(({ address }, at) => address === old[at]?.address)) return null;
  const toStored = ({ id, address, suffrage }: RaftServer): StoredServer => ({
    Suffrage: suffrage,
    ID: id,
    Address: address,
  });
  return `${JSON.stringify({
    ...stored,
    ...(Peers ? { Peers: encodePeers(now).toString('base64') } : {}),
    ...(servers.length > 0 ? { Configuration: { ...Configuration, Servers: now.map(toStored) } } : {}),
  })}\n`;
}

/**
 * vault.db stands in for Vault's snapshots, configuration included (physical/raft/types.proto `ConfigurationValue`).
 */
export function buildVault(dataDir: string, into: string, name: string, moves: Moves): void {
  const state = readVaultState(dataDir, name);
  const servers = (state?.servers ?? []).map((server) => moved(server, moves));
  const value = encodeVaultConfiguration(state?.configurationIndex ?? 0, servers);
  rewriteBolt(path.join(dataDir, name), path.join(into, name), name, {
    config: { edit: (items) => withKey(items, 'latest_config', value) },
  });
}

/** Whether vault.db names a server that moves. */
export function vaultMoves({ root, vault }: RaftLayout, moves: Moves): boolean {
  const servers = vault === null ? null : (readVaultState(root, vault)?.servers ?? null);
  return (servers ?? []).some((server) => moved(server, moves).address !== server.address);
}
