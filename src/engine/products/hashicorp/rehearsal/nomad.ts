import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { UnreachableError } from '../../../errors.ts';
import type { CallOptions } from '../../../live/cluster.ts';
import { programMissing, startTimeoutMs } from '../../../live/servers/child-server.ts';
import { isolate } from '../../../live/servers/isolation.ts';
import {
  type BackupRules,
  type NotRehearsable,
  type Rehearsable,
  type RestoredCopy,
  type ServerCopy,
  UnprovenError,
  UNUSED_ADDRESS,
} from '../../../live/servers/rehearsal.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { freePorts } from '../../../system/free-ports.ts';
import { COPY_CONDUCT } from '../copy-conduct.ts';
import { layoutAt } from '../disk/layout.ts';
import { APIS, parseAnswer } from '../live/api.ts';
import { findNomad, startNomad } from '../nomad-server.ts';
import { WAL_SETTING } from '../log-store-setting.ts';
import { isUuid } from '../recover/own-server.ts';
import { agentCluster, call } from './lone-server.ts';
import { type ComparedRecord, compareRecords, isSet } from './records.ts';

/** What Nomad logs when it gives up on root keys that only an external service can unwrap. */
const KEYRING_LOCKED = /keyring is not ready|decrypt(?:ing)? (?:the )?(?:root )?key|no such KMS provider/i;

export async function prepareRehearsal(copy: ServerCopy): Promise<Rehearsable | NotRehearsable> {
  const { member, directory } = copy;
  const found = await findNomad(copy.elsewhere?.program ?? copy.binary, copy.env);
  if (found === null) return { why: programMissing('nomad', copy.binary) };
  if (copy.needs === undefined && !fs.existsSync(path.join(directory, 'server/raft')))
    return { why: 'the plan covers only a part of the data directory, and Nomad needs server/raft in it to start' };
  if (member.id === null || !isUuid(member.id))
    return { why: 'the data is for raft protocol 2, with which a server starts only at its real address' };
  const hasWal = layoutAt(directory)?.store === 'raft-wal';
  if (hasWal && Number.parseInt(found.version, 10) < 2)
    return { why: `the log is in raft-wal, which Nomad ${found.version} cannot open. Name a newer one with --binary` };
  return {
    software: `Nomad ${found.version}`,
    start: async () => {
      // The gossip state lists the other servers, and Nomad would try to reach them.
      fs.rmSync(path.join(directory, 'server/serf'), { recursive: true, force: true });
      const { isolation, guard, launch } = copy.elsewhere?.isolator ?? (await isolate(copy.scratch));
      const [client = 0, peer = 0, gossip = 0] = await freePorts(3);
      const server = await startNomad({
        ...found,
        dataDir: directory,
        name: 'raft-inspector-rehearsal',
        ports: { client, peer, gossip },
        serverSettings: [...COPY_CONDUCT.nomad.listTamingSettings(), ...(hasWal ? [WAL_SETTING.nomad] : [])],
        awaitLeader: true,
        readyMs: copy.startMs ?? startTimeoutMs(directory),
        guard,
        launch,
      }).catch((error: unknown) => {
        if (!(error instanceof UnreachableError) || !KEYRING_LOCKED.test(error.message)) throw error;
        throw new UnprovenError('Nomad loaded the data, but does not serve without the key service of its keyring');
      });
      const [url = ''] = server.endpoints;
      return {
        server,
        cluster: agentCluster('nomad', url),
        isolation,
        guard,
        seal: null,
        checkWrite: (options) => checkWrite(url, options),
      };
    },
  };
}

/** A namespace is written, because a variable would need the keyring, and a job would be scheduled. */
async function checkWrite(url: string, options: CallOptions): Promise<CheckLine> {
  const [Name, Description] = [`raft-inspector-${crypto.randomBytes(4).toString('hex')}`, crypto.randomUUID()];
  const route = `/v1/namespace/${Name}`;
  await call(url, route, { ...options, method: 'PUT', body: JSON.stringify({ Name, Description }) });
  const ok = (await call(url, route, options)).includes(Description);
  await call(url, route, { ...options, method: 'DELETE' });
  return { name: 'write', ok, detail: `a namespace was written${ok ? ' and read back' : ', but not read back'}` };
}

/** A leader goes on with deployments and marks silent nodes as down, so later changes to a record do not count. */
const created = (one: string, many: string, ...fields: string[]): ComparedRecord => ({
  noun: [one, many],
  fields: [...fields, 'CreateIndex'],
  index: 'CreateIndex',
  isTransient: (record) => isSet(record['ExpirationTime']),
});

const COMPARED = new Map([
  ['Job', created('job', 'jobs', 'Namespace', 'ID')],
  ['Alloc', created('allocation', 'allocations', 'ID', 'JobID', 'NodeID')],
  ['Node', created('node', 'nodes', 'ID', 'SecretID')],
  ['Variables', created('variable', 'variables', 'Namespace', 'Path', 'Data')],
  ['ACLToken', created('ACL token', 'ACL tokens', 'SecretID')],
  ['ACLPolicy', created('ACL policy', 'ACL policies', 'Name', 'Rules')],
  ['CSIVolume', created('volume', 'volumes', 'Namespace', 'ID')],
]);

const VARIABLES = z.array(z.object({ namespace: z.string(), path: z.string() }));

/** Reads one variable, which shows that the restored keyring decrypts. Its content is not kept. */
async function checkKeyring({ snapshot }: RestoredCopy, url: string, options: CallOptions): Promise<CheckLine[]> {
  if (!snapshot.parts.some(({ type }) => type === 'Variables')) return [];
  const name = 'keyring';
  if ((snapshot.needs ?? []).length > 0)
    return [
      { name, ok: null, detail: 'variables: not decrypted, because the snapshot lacks their keys', isUnread: true },
    ];
  const listed = await call(url, '/v1/vars?namespace=*&per_page=1', options);
  const [first] = VARIABLES.safeParse(parseAnswer(listed)).data ?? [];
  if (first === undefined) return [{ name, ok: false, detail: 'the server lists none of the variables' }];
  await call(url, `/v1/var/${encodeURI(first.path)}?namespace=${encodeURIComponent(first.namespace)}`, options);
  return [{ name, ok: true, detail: 'the restored keyring decrypts a variable' }];
}

export const backupRules: BackupRules = {
  address: UNUSED_ADDRESS,
  prepare: async () => ['The server ran without ACLs, schedulers and clients, so no job was placed or run'],
  async checkState(copy, { server }, options) {
    const [url = ''] = server.endpoints;
    const state = await compareRecords(copy, `${url}${APIS.nomad.snapshot}`, COMPARED, options);
    return [state, ...(await checkKeyring(copy, url, options))];
  },
};
