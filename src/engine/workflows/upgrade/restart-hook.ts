import { CheckFailedError } from '../../errors.ts';
import { forgetCommand, lastWordsOf, runOnce } from '../steps/command-once.ts';

/** The member that a restart command is about, as the command reads it from its environment. */
export interface HookSubject {
  readonly member: string;
  readonly id: string;
  readonly from: string;
  readonly to: string;
}

/**
 * Runs the operator's restart command once for a member: through `sh -c`, everything it needs in its environment.
 * @throws {CheckFailedError} When it fails, or takes longer than `timeoutMs`.
 */
export async function restartByHook(
  hook: string,
  subject: HookSubject,
  { file, timeoutMs }: { file: string; timeoutMs: number },
): Promise<void> {
  const env = {
    RAFT_INSPECTOR_MEMBER: subject.member,
    RAFT_INSPECTOR_MEMBER_ID: subject.id,
    RAFT_INSPECTOR_FROM_VERSION: subject.from,
    RAFT_INSPECTOR_TO_VERSION: subject.to,
  };
  const end = await runOnce({ command: hook, env, file, timeoutMs });
  if (end.state === 'ended' && end.code === 0) return;
  if (end.state === 'running')
    throw new CheckFailedError(
      `the restart command for ${subject.member} is still running after ${Math.round(timeoutMs / 1000)} s`,
      `Its output is in ${file}.log. Run the same command again to wait on, or end it first: kill -- -${end.pid}`,
    );
  forgetCommand(file); // the next run tries again
  const words = lastWordsOf(file);
  const how = end.state === 'ended' ? `ended with ${end.code}` : 'was killed';
  throw new CheckFailedError(
    `the restart command for ${subject.member} ${how}${words === '' ? '' : `: ${words}`}`,
    'Mend it, or restart the member by hand, then run the same command again',
  );
}
