import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { RefusedError, UnreadableError, UsageError } from '../../errors.ts';
import { hasProcessEnded } from '../../system/process-end.ts';
import { commandText, placeholder } from '../../model/command.ts';
import { readTextFile } from '../../system/text-file.ts';
import type { LabStatus } from './orders.ts';
import { pathExists } from '../../system/permission.ts';

const LAB_FILE = 'lab.json';
const MAX_FILE_BYTES = 1024 * 1024;
const port = z.int().min(1).max(65_535);

const labMemberSchema = z.strictObject({
  id: z.string().min(1),
  name: z.string().min(1),
  /** The member's own port on 127.0.0.1. Clients connect to it directly, and peers through their links. */
  port,
  /** The port of the plain HTTP gateway, if the state machine has one. */
  httpPort: port.optional(),
  /** The port of the proxy through which each other member reaches this one, by that member's id. */
  links: z.record(z.string(), port),
  /** Null if the member is not running. The value is stale if the supervisor was killed. */
  pid: z.int().positive().nullable(),
  /** Whether it was created with the lab, added later (and needs `member add`), or produced by a recovery. */
  origin: z.enum(['initial', 'joined', 'recovered']),
  /** The name of its data directory, if that differs from its id because it was recovered in place. */
  directory: z.string().min(1).optional(),
  /** The generation of the cluster that it belongs to. Defaults to 1. */
  generation: z.int().min(1).optional(),
});

const labFileSchema = z.strictObject({
  version: z.literal(1),
  clusterId: z.string().min(1),
  machine: z.string().min(1),
  timing: z.enum(['fast', 'calm']),
  createdAt: z.string(),
  /** The generation of the cluster, which increases when a recovered member is adopted. Defaults to 1. */
  generation: z.int().min(1).optional(),
  /**
   * Null while the lab is down. The supervisor takes orders on `socket`, and stops everything at `endsAt`. `startTicks`
   * distinguishes it from a later process with the same pid.
   */
  supervisor: z
    .strictObject({
      pid: z.int().positive(),
      startTicks: z.int().min(0),
      socket: z.string(),
      startedAt: z.string(),
      endsAt: z.string(),
    })
    .nullable(),
  members: z.array(labMemberSchema).min(1).max(32),
});

/** One member of a practice cluster. */
export type LabMember = z.output<typeof labMemberSchema>;
/** The contents of `lab.json`: the facts about a practice cluster that its members do not store themselves. */
export type LabFile = z.output<typeof labFileSchema>;

/** The addresses of a practice cluster's members, and the client's certificates as PEM text. */
export interface LabConnection {
  readonly clusterId: string;
  readonly machine: string;
  /** The `host:port` of every member of the current generation. Older generations count as another cluster. */
  readonly endpoints: readonly string[];
  readonly members: readonly {
    readonly id: string;
    readonly name: string;
    readonly address: string;
    readonly dataDir: string;
  }[];
  readonly tls: { readonly ca: string; readonly certificate: string; readonly key: string };
}

/** The paths of a lab's files. A member's directory contains only its data. */
export const labPaths = {
  file: (dir: string): string => path.join(dir, LAB_FILE),
  data: (dir: string, id: string): string => path.join(dir, id),
  config: (dir: string, id: string): string => path.join(dir, 'etc', `${id}.yaml`),
  log: (dir: string, name: string): string => path.join(dir, 'log', `${name}.log`),
  certificate: (dir: string, name: string): string => path.join(dir, 'tls', `${name}.crt`),
  key: (dir: string, name: string): string => path.join(dir, 'tls', `${name}.key`),
} as const;

/** The data directory of a member. */
export function labDataDir(dir: string, member: Pick<LabMember, 'id' | 'directory'>): string {
  return labPaths.data(dir, member.directory ?? member.id);
}

/**
 * The members of the current generation. Members that a recovery replaced stay in the file, so that you can start them
 * and see them refused.
 */
export function presentMembers(lab: LabFile): LabMember[] {
  return lab.members.filter((member) => (member.generation ?? 1) === (lab.generation ?? 1));
}

/** The file names of the CA and the client in `tls/`. They cannot collide, because no id begins with an underscore. */
export const LAB_CA = '_ca';
export const LAB_CLIENT = '_client';

/** The address at which clients reach a member. */
export function labAddress(member: Pick<LabMember, 'port'>): string {
  return `127.0.0.1:${member.port}`;
}

/** Whether `dir` holds a practice cluster. */
export function isLab(dir: string): boolean {
  return pathExists(labPaths.file(dir));
}

/**
 * Reads `lab.json`.
 * @throws {UsageError} When `dir` holds no practice cluster.
 * @throws {UnreadableError} When the file cannot be read or is not what a lab writes.
 */
export function readLabFile(dir: string): LabFile {
  const file = labPaths.file(dir);
  let text: string;
  try {
    text = readTextFile(file, MAX_FILE_BYTES);
  } catch (cause) {
    const code = ((cause as Error).cause as NodeJS.ErrnoException | undefined)?.code;
    if (code !== 'ENOENT' && code !== 'ENOTDIR') throw cause;
    const create = commandText('lab up', [], { dir: placeholder('new directory') });
    throw new UsageError(`${dir} is not a practice cluster (no ${LAB_FILE})`, `Make one: ${create}`, { cause });
  }
  const parsed = labFileSchema.safeParse(parseJson(file, text));
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  throw new UnreadableError(
    file,
    `${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'not a lab file'}`,
    'It was changed by hand, or written by another version: make a new lab',
  );
}

/** Writes a temporary file and renames it, so that readers never see half a file. Only the owner may read it. */
export function writeLabFile(dir: string, lab: LabFile): void {
  const file = labPaths.file(dir);
  const aside = `${file}.new`;
  fs.writeFileSync(aside, `${JSON.stringify(labFileSchema.parse(lab), null, 2)}\n`, { mode: 0o600 });
  fs.renameSync(aside, file);
}

/**
 * Returns the connection that `--lab <dir>` stands for.
 * @throws {UsageError} When `dir` holds no practice cluster.
 * @throws {RefusedError} `lab-down` when it is not running.
 */
export function readLab(dir: string): LabConnection {
  const lab = readLabFile(dir);
  requireSupervisor(dir, lab);
  return labConnection(dir, lab);
}

/** Whether the lab's supervisor is running. @throws {UsageError} When there is no lab. */
export function isLabRunning(dir: string): boolean {
  return isRunning(readLabFile(dir));
}

/** @throws {RefusedError} `lab-down` when the supervisor is not running. */
export function requireSupervisor(dir: string, lab: LabFile): NonNullable<LabFile['supervisor']> {
  if (isRunning(lab)) return lab.supervisor;
  throw new RefusedError(
    'lab-down',
    `the practice cluster in ${dir} is not running`,
    `Start it: ${commandText('lab up', [], { dir })}`,
  );
}

function isRunning(lab: LabFile): lab is LabFile & { supervisor: NonNullable<LabFile['supervisor']> } {
  return lab.supervisor !== null && !hasProcessEnded(lab.supervisor);
}

/** Like `readLab`, but does not check that the lab is running. */
export function labConnection(dir: string, lab: LabFile): LabConnection {
  return {
    clusterId: lab.clusterId,
    machine: lab.machine,
    endpoints: presentMembers(lab).map(labAddress),
    members: lab.members.map((member) => ({
      id: member.id,
      name: member.name,
      address: labAddress(member),
      dataDir: labDataDir(dir, member),
    })),
    tls: {
      ca: readPem(labPaths.certificate(dir, LAB_CA)),
      certificate: readPem(labPaths.certificate(dir, LAB_CLIENT)),
      key: readPem(labPaths.key(dir, LAB_CLIENT)),
    },
  };
}

/** Whether a process with this pid is running. A zombie does not count. */
export function isAlive(pid: number): boolean {
  return !hasProcessEnded({ pid });
}

function parseJson(file: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new UnreadableError(
      file,
      `is not JSON: ${(error as Error).message}`,
      'It was cut off or changed by hand: make a new lab',
      { cause: error },
    );
  }
}

function readPem(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch (error) {
    throw new UnreadableError(
      file,
      `cannot be read (${(error as NodeJS.ErrnoException).code ?? 'unknown error'})`,
      'The lab is incomplete: make a new one',
      { cause: error },
    );
  }
}

/** The status of a lab that is not running. The supervisor of a running lab adds what it knows to this. */
export function stoppedStatus(dir: string, lab = readLabFile(dir)): LabStatus {
  return {
    dir,
    clusterId: lab.clusterId,
    machine: lab.machine,
    timing: lab.timing,
    generation: lab.generation ?? 1,
    isRunning: false,
    supervisor: null,
    leader: null,
    members: lab.members.map((member) => ({
      id: member.id,
      name: member.name,
      address: labAddress(member),
      ...(member.httpPort !== undefined && { http: labAddress({ port: member.httpPort }) }),
      dataDir: labDataDir(dir, member),
      generation: member.generation ?? 1,
      origin: member.origin,
      pid: null,
      state: 'stopped',
      ended: null,
      role: null,
      term: null,
      leader: null,
      commitIndex: null,
      appliedIndex: null,
      firstIndex: null,
      lastIndex: null,
      stateHash: null,
      eventLoopDelayMs: null,
      faults: [],
    })),
    links: [],
  };
}
