import type { CheckLine } from '../../model/check-line.ts';
import { hideSecrets } from '../../model/secrets.ts';
import { runShell } from '../../system/process.ts';

const SHOWN_CHARS = 300;

export interface OperatorCheckOptions {
  readonly timeoutMs: number;
  /** Given to the command as RAFT_INSPECTOR_ENDPOINTS. */
  readonly endpoints: readonly string[];
  /** More of its environment. */
  readonly env?: Readonly<Record<string, string>>;
}

/** Runs an operator's own check in a shell. It passes if the command exits with 0 before the timeout. */
export async function operatorCheck(
  command: string,
  { timeoutMs, endpoints, env }: OperatorCheckOptions,
): Promise<CheckLine> {
  const result = (ok: boolean, outcome: string): CheckLine => ({
    name: 'check',
    ok,
    detail: `--check ${hideSecrets(command)}: ${outcome}`,
  });
  const variables = { ...env, RAFT_INSPECTOR_ENDPOINTS: endpoints.join(',') };
  const ended = await runShell(command, { timeoutMs, env: variables }).catch((error: Error) => error);
  if (ended instanceof Error) return result(false, ended.message);
  const { code, signal, timedOut, output } = ended;
  if (code === 0) return result(true, 'exit 0');
  const outcome = timedOut ? `not done after ${Math.round(timeoutMs / 1000)} s, ended` : (signal ?? `exit ${code}`);
  const tail = output.trim().slice(-SHOWN_CHARS);
  return result(false, tail === '' ? outcome : `${outcome}: ${hideSecrets(tail)}`);
}
