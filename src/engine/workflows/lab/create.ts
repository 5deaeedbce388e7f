import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { dump } from 'js-yaml';
import { issueClient, issueMember, type IssuedCertificate, makeAuthority } from '../../raft/adapters/certificates.ts';
import { RefusedError } from '../../errors.ts';
import { readNodeConfig } from '../../raft/node/config.ts';
import { hasGateway, type MachineName } from '../../model/machine-names.ts';
import { initMember } from '../../raft/node/init.ts';
import {
  LAB_CA,
  LAB_CLIENT,
  labAddress,
  type LabFile,
  type LabMember,
  labPaths,
  readLabFile,
  writeLabFile,
  labDataDir,
} from './lab-file.ts';
import { freePorts } from '../../system/free-ports.ts';
import { commandText } from '../../model/command.ts';
import { configurationIn, identityIn } from '../../raft/node/environment.ts';
import type { Identity } from '../../raft/ports/storage.ts';
import { pathExists } from '../../system/permission.ts';

const LAB_BALLAST_BYTES = 1024 * 1024;

export interface LabPlan {
  readonly nodes: number;
  readonly machine: MachineName;
  readonly timing: 'fast' | 'calm';
  /** The number of entries between two snapshots, if it differs from the default. */
  readonly snapshotEntries?: number | undefined;
  /** Defaults to a random id. */
  readonly clusterId?: string | undefined;
}

/**
 * Creates the directory of a practice cluster, with certificates, configurations and initialised members. It is built
 * under another name and renamed when it is complete.
 * @throws {RefusedError} `not-empty` when the directory is not empty.
 */
export async function createLab(dir: string, plan: LabPlan): Promise<LabFile> {
  fs.mkdirSync(path.dirname(path.resolve(dir)), { recursive: true });
  const taken = pathExists(dir) ? fs.readdirSync(dir) : [];
  if (taken.length > 0)
    throw new RefusedError(
      'not-empty',
      `${dir} is neither empty nor a lab (${taken.slice(0, 3).join(', ')}${taken.length > 3 ? ', ...' : ''})`,
      'Name a new directory with --dir',
    );
  const aside = `${path.resolve(dir)}.new-${process.pid}`;
  try {
    for (const name of ['', 'etc', 'tls', 'log']) fs.mkdirSync(path.join(aside, name), { mode: 0o700 });
    const lab = await writeNewLab(aside, plan);
    writeLabFile(aside, lab);
    fs.renameSync(aside, path.resolve(dir));
    return lab;
  } finally {
    fs.rmSync(aside, { recursive: true, force: true });
  }
}

async function writeNewLab(aside: string, plan: LabPlan): Promise<LabFile> {
  const clusterId = plan.clusterId ?? `lab-${randomBytes(6).toString('hex')}`;
  const ids = Array.from({ length: plan.nodes }, (_, at) => `n${at + 1}`);
  const nextPort = await reservePorts(plan.nodes * (plan.nodes + 1));
  const members = ids.map((id) => {
    const others = ids.filter((other) => other !== id);
    return newMember(id, 'initial', plan.machine, others, nextPort);
  });
  const authority = await makeAuthority(`practice cluster ${clusterId}`);
  writePair(aside, LAB_CA, authority);
  writePair(aside, LAB_CLIENT, await issueClient(authority, { clusterId, name: 'operator' }));
  await Promise.all(ids.map((id) => issueFor(aside, clusterId, id)));
  const lab: LabFile = {
    version: 1,
    clusterId,
    machine: plan.machine,
    timing: plan.timing,
    createdAt: new Date().toISOString(),
    supervisor: null,
    members,
  };
  for (const member of members) {
    writeConfig(aside, lab, member, plan.snapshotEntries);
    await initMember(readNodeConfig(labPaths.config(aside, member.id)));
  }
  return lab;
}

/**
 * Creates the certificate, the configuration file and the link ports of a new member. The member becomes part of the
 * cluster only after `member add`.
 */
export async function addLabMember(dir: string, lab: LabFile, id: string): Promise<LabFile> {
  const others = lab.members.map((member) => member.id);
  const nextPort = await reservePorts(2 + 2 * others.length);
  const { generation } = lab;
  const member = { ...newMember(id, 'joined', lab.machine, others, nextPort), ...(generation && { generation }) };
  await issueFor(dir, lab.clusterId, id);
  writeConfig(dir, lab, member);
  await initMember(readNodeConfig(labPaths.config(dir, id)));
  const known = lab.members.map((member) => ({ ...member, links: { ...member.links, [id]: nextPort() } }));
  const grown = { ...readLabFile(dir), members: [...known, member] };
  writeLabFile(dir, grown);
  return grown;
}

/** Finds free ports, and returns a function that hands them out one by one. */
async function reservePorts(count: number): Promise<() => number> {
  const ports = await freePorts(count);
  return () => ports.pop() ?? 0;
}

/** Describes a member that has not run yet, with a port for the link from each of `others`. */
function newMember(
  id: string,
  origin: LabMember['origin'],
  machine: string,
  others: readonly string[],
  nextPort: () => number,
): LabMember {
  return {
    id,
    name: id,
    port: nextPort(),
    ...(hasGateway(machine) ? { httpPort: nextPort() } : {}),
    links: Object.fromEntries(others.map((other) => [other, nextPort()])),
    pid: null,
    origin,
  };
}

/** Issues a member's certificate and key with the lab's own CA. */
async function issueFor(dir: string, clusterId: string, memberId: string): Promise<void> {
  const authority: IssuedCertificate = {
    certificatePem: fs.readFileSync(labPaths.certificate(dir, LAB_CA), 'utf8'),
    privateKeyPem: fs.readFileSync(labPaths.key(dir, LAB_CA), 'utf8'),
  };
  writePair(dir, memberId, await issueMember(authority, { clusterId, memberId, hosts: ['127.0.0.1', 'localhost'] }));
}

function writePair(dir: string, name: string, pair: IssuedCertificate): void {
  fs.writeFileSync(labPaths.key(dir, name), pair.privateKeyPem, { mode: 0o600 });
  fs.writeFileSync(labPaths.certificate(dir, name), pair.certificatePem, { mode: 0o644 });
}

/** Only the configuration file of an initial member lists the others. Later members learn them from the log. */
function writeConfig(dir: string, lab: LabFile, member: LabMember, snapshotEntries?: number): void {
  const { httpPort } = member;
  const config = {
    clusterId: lab.clusterId,
    member: { id: member.id, name: member.name },
    dataDir: `../${member.directory ?? member.id}`,
    listen: labAddress(member),
    advertise: labAddress(member),
    ...bootstrapSettings(lab, member),
    tls: { ca: `../tls/${LAB_CA}.crt`, cert: `../tls/${member.id}.crt`, key: `../tls/${member.id}.key` },
    timing: lab.timing,
    machine: lab.machine,
    ...(httpPort === undefined ? {} : { http: { listen: labAddress({ port: httpPort }), insecureLoopback: true } }),
    ...(snapshotEntries === undefined ? {} : { snapshot: { entries: snapshotEntries } }),
    ballastBytes: LAB_BALLAST_BYTES,
    lab: {},
  };
  fs.writeFileSync(
    labPaths.config(dir, member.id),
    `# Member of a practice cluster; runs only there: ${commandText('lab start', [member.id])}\n${dump(config)}`,
    { mode: 0o600 },
  );
}

function bootstrapSettings(lab: LabFile, { origin, generation }: LabMember): object {
  if (origin === 'initial')
    return {
      initialMembers: lab.members
        .filter((member) => member.origin === 'initial')
        .map((member) => ({ id: member.id, name: member.name, address: labAddress(member) })),
    };
  return generation === undefined || generation === 1 ? { join: true } : { generation };
}

/** The data of a recovered member that is in the lab's directory but not yet in `lab.json`. */
export interface Recovered {
  readonly identity: Identity;
  /** The name of its directory within the lab. */
  readonly directory: string;
  /** The member that used this directory before it was recovered in place. */
  readonly replaces: LabMember | null;
}

/**
 * Finds the recovered member that `id` refers to. That is the member in the directory of this name, or a member that
 * was recovered in place, by its old or its new id. Returns null if there is none.
 * @throws {RefusedError} When the directory holds the data of another member or cluster.
 */
export function findRecovered(dir: string, lab: LabFile, id: string): Recovered | null {
  const listed = lab.members.find((member) => member.id === id);
  const taken = listed === undefined ? lab.members : [listed];
  for (const member of taken) {
    const identity = identityIn(labDataDir(dir, member));
    const isOther = identity !== null && identity.clusterId === lab.clusterId && identity.memberId !== member.id;
    if (isOther && (identity.memberId === id || member.id === id))
      return { identity, directory: member.directory ?? member.id, replaces: member };
  }
  if (listed !== undefined || !pathExists(labPaths.data(dir, id))) return null;
  const identity = identityIn(labPaths.data(dir, id));
  if (identity?.clusterId === lab.clusterId && identity.memberId === id)
    return { identity, directory: id, replaces: null };
  const what =
    identity === null ? 'no readable member data' : `member ${identity.memberId} of cluster ${identity.clusterId}`;
  throw new RefusedError(
    'other-member',
    `${labPaths.data(dir, id)} holds ${what}`,
    identity?.clusterId === lab.clusterId
      ? `Move it to ${labPaths.data(dir, identity.memberId)}: a member's directory in a lab has its id`
      : 'Only members of this practice cluster can be started in it',
  );
}

/**
 * Adds a recovered member to the lab, with a certificate, a configuration file and links. It listens at the address in
 * its Raft configuration, and the member that had this address gets a new one. Members that are created later belong to
 * its generation.
 * @throws {RefusedError} `address-elsewhere`, `address-in-use`.
 */
export async function adoptMember(
  dir: string,
  lab: LabFile,
  { identity, directory, replaces }: Recovered,
  isRunning: (id: string) => boolean,
): Promise<LabFile> {
  const { memberId: id, generation, name } = identity;
  const port = await readConfiguredPort(labPaths.data(dir, directory), id);
  const others = lab.members.filter((member) => member !== replaces);
  const holder = others.find((member) => member.port === port);
  if (holder !== undefined && isRunning(holder.id))
    throw new RefusedError(
      'address-in-use',
      `${holder.id} runs at ${labAddress(holder)}, the address that ${id} took over`,
      `End it first: ${commandText('lab kill', [holder.id])}`,
    );
  const next = await reservePorts(2 + 2 * others.length);
  const otherIds = others.map((other) => other.id);
  const member = { ...newMember(id, 'recovered', lab.machine, otherIds, next), name, port, directory, generation };
  if (replaces?.httpPort !== undefined) member.httpPort = replaces.httpPort;
  const known = others.map((member) => {
    // No link leads to the member that lost its address. Its old peers dial that address and reach the new member.
    if (member === holder) return { ...member, port: next(), links: {} };
    const links = Object.fromEntries(Object.entries(member.links).filter(([from]) => from !== replaces?.id));
    return { ...member, links: { ...links, [id]: next() } };
  });
  const grown: LabFile = { ...readLabFile(dir), generation, members: [...known, member] };
  await issueFor(dir, lab.clusterId, id);
  writeConfig(dir, grown, member);
  for (const member of known) if (member.id === holder?.id) writeConfig(dir, grown, member);
  writeLabFile(dir, grown);
  return grown;
}

/** Reads the member's loopback port from the Raft configuration in its data. */
async function readConfiguredPort(dataDir: string, id: string): Promise<number> {
  const configuration = await configurationIn(dataDir);
  const address = configuration?.members.find((member) => member.id === id)?.address ?? '';
  const port = /^127\.0\.0\.1:(\d{1,5})$/.exec(address)?.[1];
  if (port !== undefined) return Number(port);
  throw new RefusedError(
    'address-elsewhere',
    `${dataDir} gives ${id} ${address === '' ? 'no address' : `the address ${address}`}`,
    'Members of a practice cluster listen on 127.0.0.1: make the plan without --self-address',
  );
}
