import { Flags } from '@oclif/core';
import { DeclinedError, EXIT, InspectorError, RefusedError, UsageError } from '../../engine/errors.ts';
import { BaseCommand, type EarlyEnd } from './base-command.ts';
import { withPartialResult } from './failure.ts';
import type { Command } from '../../engine/model/command.ts';
import { showOnStderr } from './output-options.ts';
import { isTerminal } from './output.ts';
import type { Style } from '../render/style.ts';
import { findDenial } from '../../engine/system/denial.ts';
import { explainFullDisk } from '../../engine/system/full-disk.ts';

/** Shortest part of a cluster id that confirms. */
export const CONFIRM_CHARS = 8;

/** What every command that changes something takes. */
export const changeFlags = {
  execute: Flags.boolean({ summary: 'Make the change instead of previewing it' }),
  confirm: Flags.string({
    helpValue: '<cluster id>',
    summary: 'Confirm a risky change without being asked',
    description: `Give at least the first ${CONFIRM_CHARS} characters of the cluster id`,
  }),
};

/** The answer of a change. With `--execute`, it says whether this command has changed anything. */
export type Executed<T> = T & { readonly changed?: boolean };

/** A change that the operator has requested. */
export interface ConsentRequest {
  readonly execute: boolean;
  readonly confirm: string | undefined;
  readonly clusterId: string;
  /** Set if the cluster has no id, and `clusterId` is another word that stands for it. */
  readonly isStandIn?: boolean;
  /** Changes to a practice cluster need no confirmation. */
  readonly isLab: boolean;
  /** Why the change must be confirmed, or null if it need not be. */
  readonly severe: string | null;
  /** The preview, which is shown before the question. Absent if it is on the screen already. */
  readonly preview?: (style: Style) => Iterable<string>;
}

/** Asks the operator on a terminal. Tests supply their own. */
export interface Prompter {
  readonly isInteractive: boolean;
  show(preview: NonNullable<ConsentRequest['preview']>): void;
  ask(question: string): Promise<string>;
}

/**
 * Decides whether to act. Without `--execute`, a change is only previewed. A change that leaves no failure tolerance or
 * overrides a rule also needs the cluster id, from `--confirm` or typed at a terminal.
 * @throws {UsageError} Off a terminal without `--confirm`, or with too short a one. @throws {RefusedError}
 * `confirm-mismatch`.
 * @throws {DeclinedError} When something else was typed.
 */
export async function consentTo(request: ConsentRequest, prompter: Prompter = TERMINAL): Promise<'preview' | 'go'> {
  const { confirm, clusterId, severe } = request;
  if (confirm !== undefined) checkConfirmation(confirm, clusterId);
  if (!request.execute) return 'preview';
  if (severe === null || request.isLab || confirm !== undefined) return 'go';
  if (!prompter.isInteractive)
    throw new UsageError(
      `this needs your confirmation: ${severe}`,
      request.isStandIn === true
        ? `To continue, add --confirm ${shortId(clusterId)}. This word stands for the cluster, and chooses no host`
        : `To continue, add the id of the cluster: --confirm ${shortId(clusterId)}`,
    );
  if (request.preview !== undefined) prompter.show(request.preview);
  const part = clusterId.length > CONFIRM_CHARS ? ` (at least ${CONFIRM_CHARS} characters)` : '';
  const what = request.isStandIn === true ? clusterId : 'the cluster id';
  const typed = (await prompter.ask(`Type ${what}${part} to continue:`)).trim();
  if (typed.length >= Math.min(CONFIRM_CHARS, clusterId.length) && clusterId.startsWith(typed)) return 'go';
  throw new DeclinedError(
    'not confirmed; nothing was changed',
    request.isStandIn === true ? `Type ${clusterId}` : `The cluster id is ${clusterId}`,
  );
}

/** What `--confirm` takes: the first characters of the id. */
export function shortId(clusterId: string): string {
  return clusterId.slice(0, CONFIRM_CHARS);
}

/** The flags that carry out a previewed change. */
export function executeFlags(clusterId: string, needsConfirmation: boolean) {
  return { execute: true, confirm: needsConfirmation ? shortId(clusterId) : undefined };
}

export function checkConfirmation(confirm: string, clusterId: string): void {
  if (confirm.length < Math.min(CONFIRM_CHARS, clusterId.length))
    throw new UsageError(
      `--confirm ${confirm} is too short`,
      `Give at least ${CONFIRM_CHARS} characters of the cluster id`,
    );
  if (!clusterId.startsWith(confirm)) {
    throw new RefusedError(
      'confirm-mismatch',
      `--confirm ${confirm} names another cluster: this one is ${clusterId}`,
      'Nothing was changed. Check that the endpoint or the plan belongs to the cluster that you mean',
    );
  }
}

/** Asks one question on stderr. Call it only on a terminal. It rejects if the operator presses Ctrl-C. */
export async function promptFor<T>(
  question: { type: 'input'; message: string } | { type: 'confirm'; message: string; default: false },
): Promise<T> {
  const { default: inquirer } = await import('inquirer');
  const prompt = inquirer.createPromptModule({ output: process.stderr });
  return (await prompt([{ ...question, name: 'answer' }]))['answer'] as T;
}

/** Like `promptFor`, for a line of text. @throws {DeclinedError} With the message `declined`, after Ctrl-C. */
export function askText(message: string, declined: string): Promise<string> {
  return promptFor<string>({ type: 'input', message }).catch((cause: unknown) => {
    throw new DeclinedError(declined, '', { cause });
  });
}

/** Without a terminal, the prompt library waits forever on a closed stdin, and takes a piped answer as typed. */
export const CAN_ASK = isTerminal(0) && isTerminal(2);

const TERMINAL: Prompter = {
  isInteractive: CAN_ASK,
  show: showOnStderr,
  ask: (question) => askText(question, 'not confirmed; nothing was changed'),
};

const RUN_AGAIN = 'You can run it again: nothing is done twice';

/** A run that was interrupted after its first change. */
export class PartlyDoneError extends InspectorError {
  readonly code = 'PARTLY_DONE';
  readonly exitCode = EXIT.partial;
}

/**
 * A command that changes a cluster. After its first change, Ctrl-C and the time limit end it with exit 8 and a command.
 */
export abstract class ChangeCommand<T> extends BaseCommand<T> {
  private underWay: Command | null = null;
  private soFar: () => unknown = () => null;

  /** From now on something may have changed; `resume` is the command that continues, `soFar` the answer so far. */
  protected changing(resume: Command, soFar?: () => unknown): void {
    this.underWay = resume;
    if (soFar !== undefined) this.soFar = soFar;
  }

  /** The exit code of a missing right or a full disk must not hide that something may have changed. */
  protected override errorToReport(error: unknown): unknown {
    if (this.underWay === null) return error;
    const isDenied = !(error instanceof InspectorError) && findDenial(error) !== null;
    if (!isDenied && explainFullDisk(error) === error) return error;
    return withPartialResult(
      new PartlyDoneError(`${isDenied ? 'a missing right' : 'a full disk'} has stopped the change`, RUN_AGAIN, {
        cause: error,
      }),
      { data: this.soFar(), next: [this.underWay] },
    );
  }

  protected override earlyError(reason: EarlyEnd): InspectorError {
    const error = super.earlyError(reason);
    if (this.underWay === null) return error;
    return withPartialResult(
      new PartlyDoneError(
        `${reason === 'interrupt' ? 'interrupted' : error.message}. The last change may still take effect`,
        RUN_AGAIN,
      ),
      { data: this.soFar(), next: [this.underWay] },
    );
  }
}
