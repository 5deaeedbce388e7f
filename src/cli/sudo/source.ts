// Where the password for sudo comes from: a flag, the profile, the environment or the terminal, in that order.
import { UsageError } from '../../engine/errors.ts';
import { suggestSudoPasswordFile } from '../../engine/model/command.ts';
import { setSudoPasswordSource, type SudoPassword, type SudoPasswordSource } from '../../engine/sites/sudo-password.ts';
import { escapeControl } from '../frame/escape.ts';
import { isTerminal } from '../frame/output.ts';
import { findPasswordFlaw, PasswordFile } from './password-file.ts';
import { askHidden } from './prompt.ts';

const FILE_VARIABLE = 'RAFT_INSPECTOR_SUDO_PASSWORD_FILE';
/** Names the socket of the runbook that has started this command. */
export const RELAY_VARIABLE = 'RAFT_INSPECTOR_SUDO_RELAY';

export interface SudoFlagValues {
  readonly 'sudo-password-file'?: string | undefined;
  readonly 'ask-sudo-password'?: boolean | undefined;
  readonly profile?: string | undefined;
}

class OperatorPassword implements SudoPasswordSource {
  file: PasswordFile | null = null;
  ofEnvironment: PasswordFile | null = null;
  profile: string | undefined;
  private ofProfile: Promise<PasswordFile | null> | undefined;
  private typed: Promise<string> | undefined;

  /** @param clearScreen Takes the progress off the screen. */
  constructor(private readonly clearScreen: () => void) {}

  async read(host: string | null): Promise<SudoPassword | null> {
    if (this.typed !== undefined) return this.ask('');
    const file = this.file ?? (await (this.ofProfile ??= this.findInProfile())) ?? this.ofEnvironment;
    if (file !== null) return file.read();
    if (host === null || !isTerminal(0) || !isTerminal(2)) return null;
    return this.ask(`Password for sudo on ${escapeControl(host)} (used for all hosts): `);
  }

  /** Only the first question is asked. */
  async ask(question: string): Promise<SudoPassword> {
    if (this.typed === undefined) this.clearScreen();
    const text = await (this.typed ??= askHidden(question));
    if (text === '') throw new UsageError('no password was typed', 'Run the command again');
    const flaw = findPasswordFlaw(text);
    if (flaw !== null) throw new UsageError(`the password that was typed ${flaw}`, 'Run the command again');
    const remedy =
      'Run the command again with the right password. It is tried only once, so that the account is not locked';
    return { text, edition: '', remedy };
  }

  private async findInProfile(): Promise<PasswordFile | null> {
    if (!this.profile) return null;
    const { readProfile } = await import('../../engine/workflows/profiles/profile.ts');
    const named = (await readProfile(this.profile, process.env))['sudo-password-file'];
    if (named === undefined) return null;
    const file = new PasswordFile(named, `sudo-password-file in the profile ${this.profile}`);
    file.read();
    suggestSudoPasswordFile({ path: file.path, profile: this.profile });
    return file;
  }
}

let operator = new OperatorPassword(() => undefined);

/** Hooks and checks do not inherit the variable. */
function takeVariable(name: string): string | undefined {
  const value = process.env[name] || undefined;
  delete process.env[name];
  return value;
}

/**
 * Tells the engine where to get the password. What a flag names is read at once, and the rest when a sudo asks.
 * @throws {UnreadableError} If the password file is unusable.
 * @throws {UsageError} If a prompt is requested without a terminal.
 */
export async function chooseSudoPassword(flags: SudoFlagValues, clearScreen: () => void): Promise<void> {
  const [ofEnvironment, socket] = [takeVariable(FILE_VARIABLE), takeVariable(RELAY_VARIABLE)];
  const ofFlag = flags['sudo-password-file'];
  operator = new OperatorPassword(clearScreen);
  operator.profile = flags.profile ?? process.env['RAFT_INSPECTOR_PROFILE'];
  suggestSudoPasswordFile(null);
  if (flags['ask-sudo-password'] === true) {
    if (!isTerminal(0))
      throw new UsageError('--ask-sudo-password needs a terminal', 'Give --sudo-password-file <file> in its place');
    await operator.ask('Password for sudo on the hosts: ');
  } else if (ofFlag !== undefined) {
    operator.file = new PasswordFile(ofFlag, '--sudo-password-file');
    operator.file.read();
    if (operator.file.isLasting) suggestSudoPasswordFile({ path: operator.file.path });
  } else if (ofEnvironment !== undefined) operator.ofEnvironment = new PasswordFile(ofEnvironment, FILE_VARIABLE);
  setSudoPasswordSource(socket === undefined ? operator : (await import('./relay.ts')).relayedSource(socket, operator));
}

/** For a profile that no flag names, such as that of a plan. */
export function noteProfileInUse(name: string): void {
  operator.profile = name;
}

export function operatorPassword(): SudoPasswordSource {
  return operator;
}

/** The file that a flag or the environment names, if it can be read again later. */
export function lastingPasswordFile(): string | undefined {
  const file = operator.file ?? operator.ofEnvironment;
  return file?.isLasting === true ? file.path : undefined;
}
