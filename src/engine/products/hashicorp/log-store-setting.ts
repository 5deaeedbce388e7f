// Finds the log store that the settings of a server name. Only raft.db is a safe guess: Consul and Vault use that file
// whatever their settings say, whereas a server that is not set to raft-wal starts with an empty log beside one.
import type { Settings } from '../../model/host-rules.ts';
import type { RaftLayout } from './disk/layout.ts';
import { records } from './listener.ts';
import type { HashicorpKind } from './live/api.ts';

const CONSUL_BACKEND = 'raft-logstore.backend';
const NOMAD_BACKEND = 'server.raft-logstore.backend';
export const VAULT_WAL = 'storage.raft_wal';

/** The setting that selects raft-wal, in the block that each product has it in. */
export const WAL_SETTING: Readonly<Record<HashicorpKind, string>> = {
  consul: 'raft_logstore { backend = "wal" }',
  nomad: 'raft_logstore { backend = "wal" }',
  vault: 'raft_wal = "true"',
};

/** A later block of Consul changes only the keys that it has. One of Nomad replaces the earlier block as a whole. */
export function addLogStore(settings: Settings, content: Readonly<Record<string, unknown>>): void {
  for (const { backend } of records(content['raft_logstore']))
    if (typeof backend === 'string') settings.set(CONSUL_BACKEND, backend);
  for (const { backend } of records(content['server']).flatMap((server) => records(server['raft_logstore'])))
    settings.set(NOMAD_BACKEND, typeof backend === 'string' ? backend : 'boltdb');
}

/** @see Nomad v2.1.1, nomad/server.go (`setupRaft`), which does not start on a raft.db if it is set to raft-wal */
export function chooseLogStore(kind: HashicorpKind, settings?: ReadonlyMap<string, string>): RaftLayout['store'] {
  const isWal =
    kind === 'vault'
      ? /^(?:1|t|true)$/i.test(settings?.get(VAULT_WAL) ?? '')
      : settings?.get(kind === 'consul' ? CONSUL_BACKEND : NOMAD_BACKEND) === 'wal';
  return isWal ? 'raft-wal' : 'raft-boltdb';
}
