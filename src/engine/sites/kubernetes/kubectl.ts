// Everything that is sent to Kubernetes goes through the operator's own kubectl, and so uses its context and credentials.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { z } from 'zod';
import { UsageError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { orElse } from '../../system/or-else.ts';
import { run } from '../../system/process.ts';
import { findProxy } from '../../system/proxy-variables.ts';
import { hostOf } from '../../system/route.ts';
import { readTextFile } from '../../system/text-file.ts';
import { tether } from '../tether.ts';

export interface KubectlOptions {
  readonly context?: string | undefined;
  readonly kubeconfig?: string | undefined;
}

/** The context that a command uses from its beginning to its end, even if the operator switches to another. */
export interface Context {
  /** Null inside a pod, where kubectl uses the service account. */
  readonly name: string | null;
  readonly namespace: string;
  /** The URL of the API server. */
  readonly server: string;
  /** Set if kubectl reaches that server through a proxy. Its URL may hold a password. */
  readonly detour?: { readonly proxy: string; readonly serverName: string };
  /** The flags that choose it. */
  readonly flags: readonly string[];
}

const CLUSTER = z.object({
  server: z.string(),
  'proxy-url': z.string().optional(),
  'tls-server-name': z.string().optional(),
});
const CONFIGURATION = z.object({
  'current-context': z.string().optional(),
  contexts: z
    .array(z.object({ name: z.string(), context: z.object({ cluster: z.string(), namespace: z.string().optional() }) }))
    .nullish(),
  clusters: z.array(z.object({ name: z.string(), cluster: CLUSTER })).nullish(),
});
const OWN_NAMESPACE = '/var/run/secrets/kubernetes.io/serviceaccount/namespace';
const START_MS = 60_000;

function flagsOf({ context, kubeconfig }: KubectlOptions): string[] {
  return [
    ...(kubeconfig === undefined ? [] : [`--kubeconfig=${kubeconfig}`]),
    ...(context === undefined ? [] : [`--context=${context}`]),
  ];
}

/** The beginning of a command that the operator can type. */
export function formatKubectl(options: KubectlOptions, namespace: string): string {
  return ['kubectl', ...flagsOf(options), '-n', namespace].map(shellQuote).join(' ');
}

/** @throws {UsageError} If kubectl is missing, or has no such context. */
export async function findContext(options: KubectlOptions): Promise<Context> {
  const configuration = await readConfiguration(options);
  const contexts = configuration.contexts ?? [];
  const name = options.context ?? configuration['current-context'] ?? '';
  const found = contexts.find((each) => each.name === name)?.context;
  const cluster = configuration.clusters?.find((each) => each.name === found?.cluster)?.cluster;
  if (found !== undefined && cluster !== undefined)
    return {
      name,
      namespace: found.namespace || 'default',
      ...locate(cluster),
      flags: flagsOf({ ...options, context: name }),
    };
  const inside = process.env['KUBERNETES_SERVICE_HOST'];
  if (name === '' && inside) {
    const namespace = orElse(() => readTextFile(OWN_NAMESPACE, 1024).trim(), 'default');
    return { name: null, namespace, server: `https://${inside}`, flags: flagsOf(options) };
  }
  throw new UsageError(
    name === '' ? 'kubectl has no current context' : `kubectl has no usable context named ${name}`,
    contexts.length === 0
      ? 'Name your configuration with --kubeconfig or KUBECONFIG'
      : `Choose one with --context: ${contexts.map((each) => each.name).join(', ')}`,
  );
}

function locate(cluster: z.infer<typeof CLUSTER>): Pick<Context, 'server' | 'detour'> {
  const { server } = cluster;
  const variable = orElse(() => findProxy(server, process.env)?.variable, undefined);
  const proxy = cluster['proxy-url'] || (variable && process.env[variable]?.trim());
  return proxy ? { server, detour: { proxy, serverName: cluster['tls-server-name'] || hostOf(server) } } : { server };
}

async function readConfiguration({ kubeconfig }: KubectlOptions): Promise<z.infer<typeof CONFIGURATION>> {
  const words = [...flagsOf({ kubeconfig }), 'config', 'view', '--output=json'];
  const { stdout, stderr, startError } = await run('kubectl', words, { timeoutMs: START_MS, maxBytes: 16 * 1024 ** 2 });
  if (startError !== null)
    throw new UsageError(
      startError.code === 'ENOENT' ? 'kubectl is not installed here' : `kubectl cannot be run: ${startError.code}`,
      'Install kubectl, and put it in your PATH',
    );
  const parsed = CONFIGURATION.safeParse(tryParseJson(stdout));
  if (parsed.success) return parsed.data;
  throw new UsageError(
    `kubectl cannot read its configuration: ${lastLine(stderr)}`,
    'Check --kubeconfig and KUBECONFIG',
  );
}

export function lastLine(text: string): string {
  return printable(text.trim().split('\n').at(-1) ?? '').replace(/^error: /, '') || 'no reason was given';
}

/** Starts kubectl in a session of its own, so that Ctrl-C leaves it to a command that has to clean up. */
export function spawnKubectl({ flags }: Context, words: readonly string[]): ChildProcessWithoutNullStreams {
  return tether(spawn('kubectl', [...flags, ...words], { detached: true }));
}

/** Starts a command in a container, with its input connected. */
export function execInPod(
  { context, namespace }: { readonly context: Context; readonly namespace: string },
  pod: string,
  container: string,
  command: readonly string[],
): ChildProcessWithoutNullStreams {
  const words = ['exec', '--stdin', `--namespace=${namespace}`, `--container=${container}`, pod, '--'];
  return spawnKubectl(context, [...words, ...command]);
}

/** A kubectl that serves until it is ended. It does not keep this process alive. */
export interface Daemon {
  /** Its first line of output, which says that it is ready. Null if it ended before that. */
  readonly greeting: string | null;
  /** The end of what it has printed on stderr since it was ready, or else since it was started. */
  complaints(): string;
  hasEnded(): boolean;
  end(): void;
}

export async function startDaemon(context: Context, words: readonly string[], startMs = START_MS): Promise<Daemon> {
  const child = spawnKubectl(context, words);
  const seen = { stdout: '', stderr: '', hasEnded: false };
  const end = (): void => {
    seen.hasEnded = true;
    child.kill('SIGKILL');
  };
  child.on('error', end).on('exit', () => (seen.hasEnded = true));
  child.stderr.on('data', (chunk: Buffer) => (seen.stderr = (seen.stderr + chunk.toString()).slice(-4096)));
  const timer = setTimeout(end, startMs);
  const greeting = await new Promise<string | null>((resolve) => {
    child.once('close', () => resolve(null));
    child.stdout.on('data', (chunk: Buffer) => {
      if (seen.stdout.includes('\n')) return;
      seen.stdout += chunk.toString();
      if (seen.stdout.includes('\n')) resolve(seen.stdout);
    });
  });
  clearTimeout(timer);
  if (greeting !== null) seen.stderr = '';
  for (const handle of [child, ...(child.stdio as unknown as Socket[])]) handle.unref();
  return { greeting, complaints: () => seen.stderr, hasEnded: () => seen.hasEnded, end };
}
