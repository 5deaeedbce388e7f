import { X509Certificate } from 'node:crypto';
import path from 'node:path/posix';
import { UsageError } from '../../errors.ts';
import {
  type InstalledServer,
  type Issuing,
  type JoinRules,
  MissingCertificateError,
  type NewSettings,
  type ServerDescription,
} from '../../live/join-rules.ts';
import type { MemberList } from '../../live/member-list.ts';
import type { NewMember } from '../../live/membership-rules.ts';
import { reissueMember } from '../../raft/adapters/certificates.ts';
import { formatIdentityUri } from '../../raft/adapters/grpc/credentials.ts';
import type { MemberId } from '../../model/raft.ts';
import { type NodeConfig, parseNodeConfig } from '../../raft/node/config.ts';
import { recoveredId } from '../../raft/storage/bootstrap.ts';
import { orElse } from '../../system/or-else.ts';
import { joinChanges } from './membership.ts';

export const joinRules: JoinRules = {
  async identity(server) {
    const { member, advertise } = await readConfig(server);
    return { ...member, address: advertise };
  },
  mayFoundCluster: async (server) => (await readConfig(server)).initialMembers.length > 0,
  async newIdentityRisk(server, { authorityKey }) {
    if (authorityKey !== undefined || (await readConfig(server)).tls === null) return null;
    return (
      'A recovered or replaced member gets a new id, and needs a certificate for it. Add --ca-key <file> to have it ' +
      'issued. Otherwise the command stops at each such member, and says which certificate it needs.'
    );
  },
  async firstSettings(server, { memberId, ...issuing }) {
    if (memberId == null) return new Map();
    // Without a generation in the settings, that of the data directory applies.
    const generation = Number(/-g(\d+)(?:-\d+)?$/.exec(memberId)?.[1] ?? 1);
    const config = await readConfig(server);
    return settingsFor(server, config, { generation }, memberFor(config, memberId), issuing);
  },
  async joinSettings(server, { list, wanted, ...issuing }) {
    const config = await readConfig(server);
    const used = new Set([...list.removedIds, ...list.members.map(({ id }) => id)]);
    const id = used.has(config.member.id)
      ? recoveredId(config.member.id, list.generation ?? 1, used)
      : config.member.id;
    const member = { ...memberFor(config, id), ...wanted };
    return { member, changes: await settingsFor(server, config, list, member, issuing) };
  },
  async draftSettings(server, _change, issuing) {
    const config = await readConfig(server);
    const member = memberFor(config, `${config.member.id}-stand-in`);
    const lineage = { generation: 2, lineageId: 'f'.repeat(16) };
    // Without a key, `newIdentityRisk` says that the operator has to supply the certificate.
    const certificate: [string, string][] =
      issuing.authorityKey === undefined && config.tls !== null
        ? [['tls.cert', `${member.id}.crt`]]
        : await certificateSettings(server, config, member.id, issuing);
    const changes = new Map([...Object.entries(joinChanges(lineage, member)), ...certificate]);
    return { changes, standIns: ['member.id', 'member.name', 'generation', 'lineageId', 'tls.cert'] };
  },
  async initialise(server, { list: { machine = 'kv' } }) {
    const init = ['node', 'init', '--config', configFile(server)];
    // A service's configuration does not name its machine, even if that has the name of a built-in one.
    if ((await readConfig(server)).machine === machine) return server.runProgram(init);
    return server.runProgram([...init, `--service-machine=${machine}`]);
  },
  introduce: null,
  // A joiner loses its initialMembers, and waits for a leader that has added it.
  ways: null,
  seal: null,
};

function configFile({ settings, foundIn }: ServerDescription): string {
  return settings.get('config') ?? foundIn;
}

async function readConfig(server: ServerDescription): Promise<NodeConfig> {
  const file = configFile(server);
  const [text, hostname] = await Promise.all([server.readFile(file), server.hostname()]);
  if (text === null) throw new UsageError(`${server.host} has no file ${file}`, 'Name the configuration with --from');
  return parseNodeConfig(file, text, hostname);
}

function memberFor({ member, advertise }: NodeConfig, id: MemberId): NewMember {
  return { id, name: member.name === member.id ? id : member.name, address: advertise };
}

async function settingsFor(
  server: InstalledServer,
  config: NodeConfig,
  lineage: Pick<MemberList, 'generation' | 'lineageId'>,
  member: NewMember,
  issuing: Issuing,
): Promise<NewSettings> {
  const certificate = await certificateSettings(server, config, member.id, issuing);
  return new Map([...Object.entries(joinChanges(lineage, member)), ...certificate]);
}

/**
 * A certificate names one id. The new one is `<id>.crt` next to the old one, and is either there already or is issued for
 * the key that the host has. No private key is read from the host.
 */
async function certificateSettings(
  server: InstalledServer,
  { tls, clusterId }: NodeConfig,
  id: MemberId,
  { authorityKey }: Issuing,
): Promise<[string, string][]> {
  if (tls === null) return [];
  const uri = formatIdentityUri({ clusterId, kind: 'member', name: id });
  const file = path.join(path.dirname(tls.cert), `${id}.crt`);
  const [present, prepared, authorities] = await Promise.all(
    [tls.cert, file, tls.ca].map((name) => server.readFile(name)),
  );
  if (namesMember(present, uri)) return [];
  if (namesMember(prepared, uri)) {
    const hasSameKey = present != null && publicKeyOf(present).equals(publicKeyOf(prepared));
    return hasSameKey
      ? [['tls.cert', file]]
      : [
          ['tls.cert', file],
          ['tls.key', file.replace(/crt$/, 'key')],
        ];
  }
  if (authorityKey === undefined || present == null || prepared !== null)
    throw new MissingCertificateError(
      `the member on ${server.host} gets the id ${id}, and has no certificate for it`,
      `Run the command again with --ca-key <file>. Or issue a certificate for ${uri}, put it in ${file} on ` +
        `${server.host} (with a new key in ${id}.key next to it), and run the command again`,
    );
  const renewed = await reissueMember(
    present,
    { clusterId, memberId: id },
    { authorities: authorities ?? '', authorityKey },
  );
  if (renewed === null)
    throw new UsageError(
      `the key of --ca-key belongs to no authority in ${tls.ca} on ${server.host}`,
      "Name the private key of the authority that issued the members' certificates",
    );
  await server.createFile(file, renewed);
  return [['tls.cert', file]];
}

function namesMember(pem: string | null | undefined, uri: string): pem is string {
  const names = orElse(() => new X509Certificate(pem ?? '').subjectAltName, undefined);
  return names?.split(', ').includes(`URI:${uri}`) === true;
}

function publicKeyOf(pem: string): X509Certificate['publicKey'] {
  return new X509Certificate(pem).publicKey;
}
