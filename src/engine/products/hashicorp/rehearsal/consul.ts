import fs from 'node:fs';
import path from 'node:path';
import { programMissing, startTimeoutMs } from '../../../live/servers/child-server.ts';
import { isolate } from '../../../live/servers/isolation.ts';
import {
  type BackupRules,
  type NotRehearsable,
  type Rehearsable,
  type ServerCopy,
  UNUSED_ADDRESS,
} from '../../../live/servers/rehearsal.ts';
import { compareVersions, releaseOf } from '../../../model/version.ts';
import { freePorts } from '../../../system/free-ports.ts';
import { findConsul, startConsul } from '../consul-server.ts';
import { COPY_CONDUCT } from '../copy-conduct.ts';
import { layoutAt } from '../disk/layout.ts';
import { APIS } from '../live/api.ts';
import { WAL_SETTING } from '../log-store-setting.ts';
import { isUuid } from '../recover/own-server.ts';
import { agentCluster } from './lone-server.ts';
import { type ComparedRecord, compareRecords, isSet } from './records.ts';

/** The gossip state lists the other nodes, and the agent's own services and checks name addresses to probe. */
const NAMES_ADDRESSES = ['serf', 'services', 'checks', 'proxy', 'auto-config.json'];

export async function prepareRehearsal(copy: ServerCopy): Promise<Rehearsable | NotRehearsable> {
  const { member, directory } = copy;
  const found = await findConsul(copy.elsewhere?.program ?? copy.binary, copy.env);
  if (found === null) return { why: programMissing('consul', copy.binary) };
  if (copy.needs === undefined && !fs.existsSync(path.join(directory, 'raft')))
    return { why: 'the plan covers only the raft directory, and Consul needs its whole data directory to start' };
  const hasWal = layoutAt(directory)?.store === 'raft-wal';
  if (hasWal && compareVersions(releaseOf(found.version), '1.15.0') < 0)
    return { why: `the log is in raft-wal, which Consul ${found.version} cannot open. Name a newer one with --binary` };
  const settings = [
    'performance { raft_multiplier = 1 }',
    ...COPY_CONDUCT.consul.listTamingSettings(found.version),
    // Without it, versions whose default is raft-boltdb start with an empty log.
    ...(hasWal ? [WAL_SETTING.consul] : []),
  ];
  return {
    software: `Consul ${found.version}`,
    start: async () => {
      for (const name of NAMES_ADDRESSES) fs.rmSync(path.join(directory, name), { recursive: true, force: true });
      const { isolation, guard, launch } = copy.elsewhere?.isolator ?? (await isolate(copy.scratch));
      const [client = 0, peer = 0, gossip = 0] = await freePorts(3);
      const server = await startConsul({
        ...found,
        dataDir: directory,
        name: 'raft-inspector-rehearsal',
        ports: { client, peer, gossip },
        extra: [
          ...(member.id !== null && isUuid(member.id) ? ['-node-id', member.id] : []),
          ...settings.flatMap((setting) => ['-hcl', setting]),
        ],
        awaitLeader: true,
        readyMs: copy.startMs ?? startTimeoutMs(directory),
        guard,
        launch,
      });
      const [url = ''] = server.endpoints;
      return { server, cluster: agentCluster('consul', url), isolation, guard, seal: null, checkWrite: null };
    },
  };
}

const byIndex = (one: string, many: string, ...fields: string[]): ComparedRecord => ({
  noun: [one, many],
  fields: [...fields, 'ModifyIndex'],
  index: 'ModifyIndex',
  isTransient: (record) => isSet(record['Session']) || isSet(record['ExpirationTime']),
});

const COMPARED = new Map([
  ['KVS', byIndex('key', 'keys', 'Key', 'Value', 'Flags')],
  ['ACLToken', byIndex('ACL token', 'ACL tokens', 'SecretID')],
  ['ACLPolicy', byIndex('ACL policy', 'ACL policies', 'ID', 'Name')],
  ['ACLRole', byIndex('ACL role', 'ACL roles', 'ID', 'Name')],
  ['PreparedQuery', byIndex('prepared query', 'prepared queries', 'ID', 'Name')],
]);

export const backupRules: BackupRules = {
  address: UNUSED_ADDRESS,
  prepare: async () => [
    'The server ran without ACLs, the service mesh and other agents. The catalog, configuration entries, sessions ' +
      'and locked keys were loaded, but not compared',
  ],
  checkState: async (copy, { server }, options) => [
    await compareRecords(copy, `${server.endpoints[0]}${APIS.consul.snapshot}`, COMPARED, options),
  ],
};
