// Proves a restore in a process of its own, which can take hours and much memory without holding up the shipping.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { InspectorError, RefusedError, UsageError } from '../../../errors.ts';
import { tether } from '../../../sites/tether.ts';
import { resultOrError } from '../../../live/failures.ts';
import { findIsolationObstacle } from '../../../live/servers/isolation.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { checkCommand } from '../../../operations/steps/check-command.ts';
import type { Product } from '../../../products/product.ts';
import { orElse } from '../../../system/or-else.ts';
import { ATTEMPT_LIMIT_MS, type Ending, newAttempt, withEnding } from '../attempts/attempt.ts';
import { findAttempt, writeAttempt } from '../attempts/objects.ts';
import { toEnding } from '../attempts/recorder.ts';
import { decryptWith, encryptTo, transformBytes } from '../encryption.ts';
import type { ObjectStore } from '../object-store.ts';
import { withBackupScratch } from '../scratch.ts';
import { toTaskOutcome } from './proofs.ts';
import type { TaskResult } from './tasks.ts';
import { explainFullDisk } from '../../../system/full-disk.ts';

const ATTEMPT_VARIABLE = 'RAFT_INSPECTOR_SCHEDULED_ATTEMPT';
const ENVELOPE = z.object({
  data: z.object({ verdict: z.string(), detail: z.string() }).nullish(),
  error: z.object({ message: z.string() }).nullish(),
});

export interface RehearsalPlan {
  readonly everyMs: number;
  /** The words that start this tool. */
  readonly program: readonly [file: string, script: string];
  /** Its version. */
  readonly tool: string;
  readonly scratch: string | undefined;
  /** They are passed on to `snapshot rehearse`. */
  readonly flags: Readonly<Record<string, string | boolean | readonly string[] | undefined>> & {
    readonly check?: readonly string[] | undefined;
    readonly identity?: string | undefined;
    readonly binary?: string | undefined;
    readonly 'unseal-command'?: string | undefined;
  };
}

export interface Lack {
  readonly message: string;
  readonly hint: string;
  /** Set if no server can even be started. It says why, in words that repeat nothing of the command. */
  readonly fatal?: string;
}

/** What keeps a rehearsal on this machine from being a whole proof. */
export async function findLacks(
  { flags }: RehearsalPlan,
  { title, server }: Product,
  recipients: readonly string[],
): Promise<Lack[]> {
  const lacks: Lack[] = [];
  const opened = await resultOrError(tryKey(flags.identity, recipients));
  if (opened instanceof InspectorError)
    lacks.push({ message: opened.message, hint: opened.hint, fatal: 'no private age key that fits was given' });
  if ((await server?.isInstalled(flags.binary)) !== true)
    lacks.push({
      message: `the program of ${title} was not found`,
      hint: 'Install it here, or name it with --binary',
      fatal: `the program of ${title} was not found`,
    });
  for (const [at, command] of (flags.check ?? []).entries())
    for (const obstacle of (await checkCommand(command, { what: `--check number ${at + 1}` })).obstacles)
      lacks.push({
        message: obstacle instanceof RefusedError ? obstacle.reason : obstacle.message,
        hint: obstacle.hint,
      });
  if (server?.startsSealed !== true) return lacks;
  if (flags['unseal-command'] === undefined)
    lacks.push({
      message: `the restored ${title} would stay sealed`,
      hint: 'Add --unseal-command, with a shell command that unseals the copy at $VAULT_ADDR',
    });
  const obstacle = await findIsolationObstacle();
  if (obstacle !== null)
    lacks.push({
      message: `the restored ${title} is not unsealed without a network namespace, and ${obstacle}`,
      hint: 'Run the rehearsals on a machine that allows one',
    });
  return lacks;
}

async function tryKey(identity: string | undefined, recipients: readonly string[]): Promise<void> {
  if (identity !== undefined && recipients.length > 0 && orElse(() => fs.statSync(identity).isFIFO(), false))
    throw new UsageError('--identity is a pipe, which cannot be read for each rehearsal', 'Name a file with the key');
  const sealed = await transformBytes(await encryptTo(recipients), Buffer.of(0));
  await transformBytes(await decryptWith(identity, recipients), sealed);
}

/** Returns the attempt that a shipper has begun for this process. The programs that it starts do not inherit that. */
export function takeScheduledId(): string | undefined {
  const id = process.env[ATTEMPT_VARIABLE] || undefined;
  delete process.env[ATTEMPT_VARIABLE];
  return id;
}

/**
 * Adds an attempt to the history, and lets `snapshot rehearse` make it. The beginning is written before that starts,
 * because a lack of memory can end this process too.
 * @param lack Why no server can be started, if that is known.
 * @param env The variables that the process gets besides those of this one.
 */
export async function rehearse(
  plan: RehearsalPlan,
  store: ObjectStore,
  { lack, env }: { lack: Lack | undefined; env: NodeJS.ProcessEnv },
  stopped: AbortSignal,
): Promise<TaskResult> {
  const begun = newAttempt('rehearsal', 'scheduled', plan.tool);
  await writeAttempt(store, begun);
  const { message, ...ending }: Ran =
    lack?.fatal === undefined
      ? await runCommand(plan, store.location, { ...env, [ATTEMPT_VARIABLE]: begun.id }, stopped).catch(toRan)
      : { outcome: 'incomplete', detail: lack.fatal, message: lack.message };
  const recorded = (await findAttempt(store, begun))?.outcome ?? 'begun';
  if (recorded === 'begun') await writeAttempt(store, withEnding(begun, ending));
  return { outcome: toTaskOutcome(recorded === 'begun' ? ending.outcome : recorded), detail: message };
}

/** What is recorded unless the command has recorded its own end, and the `message` for the log of the shipper. */
type Ran = Ending & { readonly message: string };

function toRan(thrown: unknown): Ran {
  const error = explainFullDisk(thrown);
  return { ...toEnding(error), message: error instanceof Error ? error.message : String(error) };
}

function runCommand(plan: RehearsalPlan, repo: string, env: NodeJS.ProcessEnv, stopped: AbortSignal): Promise<Ran> {
  return withBackupScratch(plan.scratch, 'proof', async (scratch): Promise<Ran> => {
    const flags = { ...plan.flags, repo, scratch, history: scratch, timeout: `${ATTEMPT_LIMIT_MS}ms` };
    const words = Object.entries(flags).flatMap(([name, value]) =>
      [value ?? []].flat().map((each) => `--${name}=${each}`),
    );
    const [file, script] = plan.program;
    const child = tether(
      spawn(file, [script, 'snapshot', 'rehearse', ...words, '--json'], {
        env: { ...process.env, ...env },
        stdio: ['ignore', 'pipe', 'ignore'],
        detached: true,
        signal: stopped,
        killSignal: 'SIGINT',
      }),
    );
    const [output, ending] = await Promise.all([
      text(child.stdout),
      once(child, 'exit').then((how) => how.join(''), String),
    ]);
    const { data, error } = ENVELOPE.safeParse(tryParseJson(output)).data ?? {};
    const message = data?.detail ?? error?.message;
    // A pass whose evidence is not stored proves nothing to others.
    const outcome = data?.verdict === 'fail' ? 'failed' : 'incomplete';
    if (message !== undefined) return { outcome, detail: 'snapshot rehearse has recorded no result', message };
    // systemd stops the shipper too when the rehearsal is killed for its memory.
    const wasStopped = stopped.aborted && child.signalCode !== 'SIGKILL';
    const detail = `snapshot rehearse ended without a result (${ending})`;
    return { outcome: wasStopped ? 'interrupted' : 'killed', detail, message: detail };
  });
}
