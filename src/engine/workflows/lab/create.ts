import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { dump } from 'js-yaml';
import { issueClient, issueMember, type IssuedCertificate, makeAuthority } from '../../raft/adapters/certificates.ts';
import { RefusedError } from '../../errors.ts';
import { readNodeConfig } from '../../raft/node/config.ts';
import { hasGateway, type MachineName } from '../../raft/native/machine-names.ts';
import { initMember } from '../../raft/node/init.ts';
import {
  LAB_CA,
  LAB_CLIENT,
  labAddress,
  type LabFile,
  type LabMember,
  labHttp,
  labPaths,
  readLabFile,
  writeLabFile,
} from './lab-file.ts';
import { freePorts } from '../../raft/adapters/free-ports.ts';
import { commandText } from '../../model/command.ts';

const LAB_BALLAST_BYTES = 1024 * 1024;

export interface LabPlan {
  readonly nodes: number;
  readonly machine: MachineName;
  readonly timing: 'fast' | 'calm';
  /** Entries after which members take snapshots; undefined: the usual. */
  readonly snapshotEntries?: number | undefined;
  /** Default: a new one. */
  readonly clusterId?: string | undefined;
}

/**
 * Makes the directory of a practice cluster: certificates, configurations, initialised members. Built beside it and
 * renamed when complete.
 * @throws {RefusedError} `not-empty` when the directory holds something.
 */
export async function createLab(dir: string, plan: LabPlan): Promise<LabFile> {
  fs.mkdirSync(path.dirname(path.resolve(dir)), { recursive: true });
  const taken = fs.existsSync(dir) ? fs.readdirSync(dir) : [];
  if (taken.length > 0)
    throw new RefusedError(
      'not-empty',
      `${dir} is neither empty nor a lab (${taken.slice(0, 3).join(', ')}${taken.length > 3 ? ', ...' : ''})`,
      'Name a new directory with --dir',
    );
  const aside = `${path.resolve(dir)}.new-${process.pid}`;
  try {
    for (const name of ['', 'etc', 'tls', 'log']) fs.mkdirSync(path.join(aside, name), { mode: 0o700 });
    const lab = await layOut(aside, plan);
    writeLabFile(aside, lab);
    fs.renameSync(aside, path.resolve(dir));
    return lab;
  } finally {
    fs.rmSync(aside, { recursive: true, force: true });
  }
}

async function layOut(aside: string, plan: LabPlan): Promise<LabFile> {
  const clusterId = plan.clusterId ?? `lab-${randomBytes(6).toString('hex')}`;
  const ids = Array.from({ length: plan.nodes }, (_, at) => `n${at + 1}`);
  const ports = await freePorts(plan.nodes * (plan.nodes + 1));
  const next = (): number => ports.pop() ?? 0;
  const members: LabMember[] = ids.map((id) => ({
    id,
    name: id,
    port: next(),
    ...(hasGateway(plan.machine) ? { httpPort: next() } : {}),
    links: Object.fromEntries(ids.filter((other) => other !== id).map((other) => [other, next()])),
    pid: null,
    origin: 'initial',
  }));
  const authority = await makeAuthority(`practice cluster ${clusterId}`);
  writePair(aside, LAB_CA, authority);
  const [client, ...issued] = await Promise.all([
    issueClient(authority, { clusterId, name: 'operator' }),
    ...ids.map((id) => issueMember(authority, { clusterId, memberId: id, hosts: ['127.0.0.1', 'localhost'] })),
  ]);
  writePair(aside, LAB_CLIENT, client);
  const lab: LabFile = {
    version: 1,
    clusterId,
    machine: plan.machine,
    timing: plan.timing,
    createdAt: new Date().toISOString(),
    supervisor: null,
    members,
  };
  for (const [at, member] of members.entries()) {
    writePair(aside, member.id, issued[at] as IssuedCertificate);
    writeConfig(aside, lab, member, plan.snapshotEntries);
    await initMember(readNodeConfig(labPaths.config(aside, member.id)));
  }
  return lab;
}

/**
 * Adds a member to a lab: certificate, configuration with `join`, ports for its links. It is in no configuration yet:
 * its leader learns of it by `member add`.
 */
export async function addLabMember(dir: string, lab: LabFile, id: string): Promise<LabFile> {
  const others = lab.members.map((member) => member.id);
  const ports = await freePorts(2 + 2 * others.length);
  const next = (): number => ports.pop() ?? 0;
  const generation = lab.generation === undefined ? {} : { generation: lab.generation };
  const member: LabMember = {
    id,
    name: id,
    port: next(),
    ...(hasGateway(lab.machine) ? { httpPort: next() } : {}),
    links: Object.fromEntries(others.map((other) => [other, next()])),
    pid: null,
    origin: 'joined',
    ...generation,
  };
  await issueFor(dir, lab.clusterId, id);
  writeConfig(dir, lab, member, undefined);
  await initMember(readNodeConfig(labPaths.config(dir, id)));
  const known = lab.members.map((member) => ({ ...member, links: { ...member.links, [id]: next() } }));
  const grown = { ...readLabFile(dir), members: [...known, member] };
  writeLabFile(dir, grown);
  return grown;
}

/** A certificate and its key for a member, by the lab's own authority. */
export async function issueFor(dir: string, clusterId: string, memberId: string): Promise<void> {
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

/**
 * The configuration of a member. Only an initial one lists others: later generations, and who joins, learn them from
 * the log.
 */
export function writeConfig(dir: string, lab: LabFile, member: LabMember, snapshotEntries: number | undefined): void {
  const { http } = labHttp(member);
  const config = {
    clusterId: lab.clusterId,
    member: { id: member.id, name: member.name },
    dataDir: `../${member.directory ?? member.id}`,
    listen: labAddress(member),
    advertise: labAddress(member),
    ...entryOf(lab, member),
    tls: { ca: `../tls/${LAB_CA}.crt`, cert: `../tls/${member.id}.crt`, key: `../tls/${member.id}.key` },
    timing: lab.timing,
    machine: lab.machine,
    ...(http === undefined ? {} : { http: { listen: http, insecureLoopback: true } }),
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

function entryOf(lab: LabFile, { origin, generation }: LabMember): object {
  if (origin === 'initial')
    return {
      initialMembers: lab.members
        .filter((member) => member.origin === 'initial')
        .map((member) => ({ id: member.id, name: member.name, address: labAddress(member) })),
    };
  return generation === undefined || generation === 1 ? { join: true } : { generation };
}
