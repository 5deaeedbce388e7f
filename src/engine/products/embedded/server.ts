import fs from 'node:fs';
import path from 'node:path';
import { EXIT, UsageError } from '../../errors.ts';
import type { CallOptions, LiveCluster } from '../../live/cluster.ts';
import {
  ChildServer,
  type Guard,
  type Launch,
  type StartedServer,
  startTimeoutMs,
  type Tool,
} from '../../live/servers/child-server.ts';
import type { Issuer } from '../../live/servers/guard.ts';
import { isolate, withoutNamespace } from '../../live/servers/isolation.ts';
import type { NotRehearsable, Rehearsable, ServerCopy } from '../../live/servers/rehearsal.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { KeySource } from '../../model/keyring.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { freePorts } from '../../system/free-ports.ts';
import { runsBuiltIn } from '../../model/machine-names.ts';
import { issueClient, type IssuedCertificate, issueMember, makeAuthority } from '../../raft/adapters/certificates.ts';
import { readKeyring } from '../../raft/node/key-source.ts';
import { LOCK_FILE } from '../../system/lock-record.ts';
import { nativeReader } from './disk/reader.ts';
import { openNativeCluster } from './live/native-cluster.ts';

const READY_MS = 30_000;

export interface NativeMemberOptions {
  readonly program: Tool['program'];
  readonly dataDir: string;
  /** The directory for the member's configuration and ready file. The caller removes it. */
  readonly scratch: string;
  readonly clusterId: string;
  readonly generation: number;
  readonly member: { readonly id: string; readonly name?: string | undefined };
  /** The built-in state machine that the data belongs to. Defaults to `kv`. */
  readonly machine?: string | undefined;
  /** Creates a service's own state machine, which takes the place of `machine`. */
  readonly machineModule?: string | undefined;
  readonly encryption?: KeySource | undefined;
  readonly readyMs?: number | undefined;
  readonly launch?: Launch | undefined;
  readonly guard?: Guard | null | undefined;
}

export async function prepareRehearsal(copy: ServerCopy): Promise<Rehearsable | NotRehearsable> {
  const { directory: dataDir, program, scratch, machineModule } = copy;
  const { clusterId, id, generation } = copy.member;
  const keys = copy.encryption && { keys: readKeyring(copy.encryption) };
  const { report } = nativeReader.read(dataDir, { depth: 'log', ...keys });
  // This comes after the reading, because the preview of a restore has neither the data nor these ids yet.
  if (clusterId === null || id === null) return { why: 'the plan names no cluster and member to start' };
  const [missingKey] = report.encryption?.missing ?? [];
  if (missingKey !== undefined)
    return { why: `the data is encrypted with key ${missingKey}: give it with --encryption-key-file` };
  const machine = report.machine ?? 'kv';
  if (machineModule === undefined && !runsBuiltIn(report))
    return { why: `the data belongs to the service ${machine}: give its state machine with --machine-module` };
  return {
    software: 'embedded engine',
    start: async () => {
      // A member that was killed leaves its lock, and one from another host would keep this copy from starting.
      fs.rmSync(path.join(dataDir, LOCK_FILE), { force: true });
      const encryption = report.encryption && copy.encryption;
      const issue = issuerFor(clusterId, id);
      // A member connects only to the members of its configuration, and this one is alone in it.
      const { isolation, guard, launch } =
        encryption && 'keyCommand' in encryption
          ? await withoutNamespace(scratch, 'its key command may need the network', issue)
          : await isolate(scratch, undefined, issue);
      const server = await startNativeMember({
        program,
        dataDir,
        scratch,
        clusterId,
        generation: generation ?? 1,
        member: { id },
        ...(machineModule === undefined ? { machine } : { machineModule }),
        encryption,
        readyMs: copy.startMs ?? startTimeoutMs(dataDir),
        guard,
        launch,
      });
      // The configuration in the data has the address of the real host, so every call is redirected to this server.
      const dial = (): string => `127.0.0.1:${server.port}`;
      const cluster = await openNativeCluster({ endpoints: server.endpoints, clusterId, tls: null, dial });
      const checkWrite = machineModule === undefined ? null : (options: CallOptions) => checkAnswer(cluster, options);
      return { server, cluster, isolation, guard, seal: null, checkWrite };
    },
  };
}

/** A member accepts only certificates that name its cluster. */
function issuerFor(clusterId: string, memberId: string): Issuer {
  return async () => {
    const authority = await makeAuthority('rehearsal');
    const toPems = (issued: IssuedCertificate) => ({
      ca: authority.certificatePem,
      certificate: issued.certificatePem,
      key: issued.privateKeyPem,
    });
    return {
      server: toPems(await issueMember(authority, { clusterId, memberId, hosts: ['127.0.0.1'] })),
      client: toPems(await issueClient(authority, { clusterId, name: 'rehearsal' })),
    };
  };
}

/** The commands of a service are unknown, even if its machine is named `kv`. */
async function checkAnswer(cluster: LiveCluster, options: CallOptions): Promise<CheckLine> {
  await cluster.probe(options);
  return { name: 'write', ok: true, detail: 'answered a linearizable request; no command of the service was sent' };
}

/**
 * Starts a member process on existing data, on loopback. Without a guard, it asks for no certificates.
 * @throws {UnreachableError} When it does not start. The message includes the end of its log.
 */
export async function startNativeMember(
  options: NativeMemberOptions,
): Promise<StartedServer & { readonly port: number }> {
  const { scratch, dataDir, member, encryption, guard = null } = options;
  const [port = 0] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const { dump } = await import('js-yaml');
  const config = {
    clusterId: options.clusterId,
    ...(options.generation > 1 ? { generation: options.generation } : { initialMembers: [{ id: member.id, address }] }),
    member: { id: member.id, ...(member.name === undefined ? {} : { name: member.name }) },
    dataDir: path.resolve(dataDir),
    ...(guard === null
      ? { listen: address, insecureLoopback: true }
      : {
          listen: `127.0.0.1:${guard.ports[0]}`,
          advertise: address,
          tls: { ca: guard.files.ca, cert: guard.files.certificate, key: guard.files.key },
        }),
    timing: 'fast',
    machine: options.machine ?? 'kv',
    ballastBytes: 0,
    ...(encryption && { encryption: resolveKeySource(encryption) }),
  };
  const configFile = path.join(scratch, `${member.id}.yaml`);
  fs.writeFileSync(configFile, dump(config), { mode: 0o600 });
  const { launch = ChildServer.launch } = options;
  const child = await runNativeMember(options.program, configFile, options.readyMs ?? READY_MS, {
    launch,
    ports: [port],
    machineModule: options.machineModule,
  });
  return Object.assign(child, { endpoints: [address], port });
}

/** A member resolves paths and commands from its configuration's directory, but these are relative to ours. */
function resolveKeySource(source: KeySource): KeySource {
  if ('keyFile' in source) return { keyFile: path.resolve(source.keyFile) };
  return { keyCommand: `cd ${shellQuote(process.cwd())} || exit\n${source.keyCommand}` };
}

interface ProcessOptions extends Pick<NativeMemberOptions, 'machineModule'> {
  readonly launch: Launch;
  readonly ports: readonly number[];
}

/** Runs `node start` with this configuration, and waits until the member serves. @throws {UnreachableError} */
export async function runNativeMember(
  [file, ...args]: Tool['program'],
  configFile: string,
  readyMs: number,
  { launch, ports, machineModule }: ProcessOptions = { launch: ChildServer.launch, ports: [] },
): Promise<ChildServer> {
  const readyFile = `${configFile}.ready`;
  fs.rmSync(readyFile, { force: true });
  const words = [...args, 'node', 'start', '--config', configFile, '--ready-file', readyFile];
  if (machineModule !== undefined) words.push('--machine-module', path.resolve(machineModule));
  const child = await launch('the member', file, words, { env: process.env, ports });
  await child
    .ready(async () => fs.existsSync(readyFile), readyMs)
    .catch((cause: Error) => {
      // A module that cannot be loaded, or that has another machine, says nothing against the data.
      if (machineModule === undefined || (child.exitCode !== EXIT.usage && child.exitCode !== EXIT.refused))
        throw cause;
      const hint = 'Give --machine-module a module whose default export creates the state machine of this data';
      throw new UsageError(`${machineModule} cannot be used: ${cause.message}`, hint, { cause });
    });
  return child;
}
