import { Config } from '@oclif/core';
import { type Answer, type BaseCommand, exitCodeFor } from '../../src/cli/frame/base-command.ts';
import { InspectorError } from '../../src/engine/errors.ts';
import { ROOT } from './cli.ts';

type CommandClass<T> = new (argv: string[], config: Config) => BaseCommand<T>;

/** What a command answered in this process: the answer with its exit code, or the error it ended in. */
export type Answered<T> =
  | { answer: Answer<T>; error: null; exit: number }
  | { answer: null; error: InspectorError; exit: number };

let config: Promise<Config> | undefined;

/** Runs a command in this process and prints nothing. Errors that are not the tool's own are thrown. */
export async function answerOf<T>(command: CommandClass<T>, argv: string[]): Promise<Answered<T>> {
  config ??= Config.load({ root: ROOT });
  const instance = new command([...argv, '--quiet'], await config) as unknown as { execute(): Promise<Answer<T>> };
  try {
    const answer = await instance.execute();
    return { answer, error: null, exit: exitCodeFor(answer) };
  } catch (error) {
    if (error instanceof InspectorError) return { answer: null, error, exit: error.exitCode };
    throw error;
  }
}
