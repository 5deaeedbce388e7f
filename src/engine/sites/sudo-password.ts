// Decides when a host may be given the password for sudo. Hosts often share their accounts, and a few failures lock
// one, so the password is given to one sudo at a time, and a refusal ends the tries.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { InspectorError } from '../errors.ts';
import { unlessFailed } from '../live/failures.ts';
import { shellQuote } from '../model/shell-quote.ts';
import { HostError } from './host.ts';
import type { Unfinished } from './script.ts';

export interface SudoPassword {
  readonly text: string;
  /** Changes when the operator supplies the password anew, which allows another try. */
  readonly edition: string;
  /** What to do after a refusal, as a sentence. */
  readonly remedy: string;
}

export interface SudoPasswordSource {
  /**
   * Is called for each new shell of root, and asks the operator at most once. Returns null if there is no password.
   * @param host The one whose sudo has asked for it. With null, the operator is not asked.
   * @throws {InspectorError} If it cannot be read.
   */
  read(host: string | null): Promise<SudoPassword | null>;
  noteRefusal?(host: string): Promise<void>;
}

export type SudoOutcome =
  /** The shell waits for its first line, as `LINE_RUNNER` does. */
  | { readonly kind: 'opened'; readonly shell: ChildProcessWithoutNullStreams; readonly wasAsked: boolean }
  /** sudo has got the password, and has asked again or ended. `words` is its last line if it ended. */
  | { readonly kind: 'refused'; readonly words: string }
  /** The password is right, but it has expired. `words` says so. */
  | { readonly kind: 'expired'; readonly words: string }
  /** Nothing was learned about the password. */
  | { readonly kind: 'failed'; readonly end: Unfinished };

/** Opens a shell. It calls `take` when sudo prompts, and ends that sudo without an answer if it gets null. */
export type OpenSudo = (take: () => Promise<string | null>) => Promise<SudoOutcome>;

/** A user on a host. */
export interface Login {
  readonly name: string;
  readonly destination: string;
}

/** What the hosts have said about one edition of the password. */
interface Verdicts {
  readonly password: SudoPassword;
  /** By destination. */
  readonly acceptedAt: Map<string, number>;
  refusal: { readonly by: Login; readonly words: string } | null;
}

class SudoPasswords {
  /** Whether sudo has asked for a password, by destination. */
  private readonly asks = new Map<string, boolean>();
  private verdicts: Verdicts | null = null;
  /** The attempt on a host that has not accepted the password yet. */
  private trial: Promise<unknown> | null = null;
  /** The attempt whose sudo has the password, and has not answered yet. */
  private turn: Promise<unknown> | null = null;
  private readers = 0;

  constructor(private readonly source: SudoPasswordSource | null) {}

  /** Whether the operator may be typing the password. That time is no silence of a host. */
  get isAwaited(): boolean {
    return this.readers > 0;
  }

  isAskedBy(destination: string): boolean {
    return this.asks.get(destination) === true;
  }

  /**
   * Whether a new shell is opened with `use`, and not with `sudo -n`. A password that is at hand spares the host that
   * attempt, which sudo-rs counts as a failed login.
   */
  async isOfferedTo(destination: string): Promise<boolean> {
    if (this.source === null || this.asks.get(destination) === false) return false;
    return (await unlessFailed(this.source.read(null))) !== null;
  }

  /**
   * Gets the password after `sudo -n` has failed for lack of one.
   * @throws {HostError} `sudo`, if there is none.
   */
  async prepare(login: Login): Promise<void> {
    this.asks.set(login.destination, true);
    await this.read(login);
  }

  /** @throws {HostError} `sudo`, if this host refuses the password, or another has. */
  async use(login: Login, open: OpenSudo): Promise<Extract<SudoOutcome, { kind: 'opened' | 'failed' }>> {
    const verdicts = await this.read(login);
    for (;;) {
      this.checkMayTry(login, verdicts);
      if (verdicts.acceptedAt.has(login.destination)) return this.attempt(login, verdicts, open);
      if (this.trial === null) break;
      await this.trial;
    }
    const attempt = this.attempt(login, verdicts, open);
    this.trial = attempt.catch(() => undefined).then(() => (this.trial = null));
    return attempt;
  }

  /**
   * The password may have been changed since a host accepted it, so each sudo waits at its prompt for the answer of the
   * one before. A host that is off never prompts, and so holds up no other.
   */
  private async attempt(login: Login, verdicts: Verdicts, open: OpenSudo) {
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => (end = resolve));
    let isWithheld = false;
    const take = async (): Promise<string | null> => {
      const askedAt = performance.now();
      // Once this host has accepted it anew, all that have waited for that go on together.
      const isConfirmed = (): boolean => (verdicts.acceptedAt.get(login.destination) ?? -Infinity) > askedAt;
      while (this.turn !== null && !isConfirmed()) await this.turn;
      isWithheld = !mayTry(login, verdicts);
      if (isWithheld) return null;
      if (!isConfirmed()) this.turn = ended.then(() => (this.turn = null));
      return verdicts.password.text;
    };
    try {
      const outcome = await open(take);
      if (isWithheld) this.checkMayTry(login, verdicts);
      return await this.judge(login, verdicts, outcome);
    } finally {
      end();
    }
  }

  private async judge(login: Login, verdicts: Verdicts, outcome: SudoOutcome) {
    const { password, acceptedAt } = verdicts;
    // No login has failed, so the other hosts still get the password.
    if (outcome.kind === 'expired') throw passwordExpired(login.name, login.destination, outcome.words);
    if (outcome.kind === 'failed') return outcome;
    if (outcome.kind === 'opened') {
      this.asks.set(login.destination, outcome.wasAsked);
      if (outcome.wasAsked && (verdicts.refusal === null || acceptedAt.has(login.destination)))
        acceptedAt.set(login.destination, performance.now());
      return outcome;
    }
    // A password that was right here has been changed, and probably on the other hosts too.
    if (acceptedAt.has(login.destination)) acceptedAt.clear();
    verdicts.refusal = { by: login, words: outcome.words };
    await this.source?.noteRefusal?.(login.name);
    throw passwordRefused(login.name, outcome.words, password.remedy);
  }

  private checkMayTry(login: Login, verdicts: Verdicts): void {
    const [{ name, destination }, { password, refusal }] = [login, verdicts];
    if (refusal === null || mayTry(login, verdicts)) return;
    if (refusal.by.destination === destination) throw passwordRefused(name, refusal.words, password.remedy);
    const message = `the password for sudo was not tried on ${name}, because ${refusal.by.name} has refused it`;
    throw new RefusedPasswordError(name, message, password.remedy);
  }

  private async read({ name }: Login): Promise<Verdicts> {
    this.readers += 1;
    try {
      const password = (await this.source?.read(name)) ?? null;
      if (password === null) throw passwordWanted(name);
      const known = this.verdicts?.password;
      if (this.verdicts === null || known?.text !== password.text || known.edition !== password.edition)
        this.verdicts = { password, acceptedAt: new Map(), refusal: null };
      return this.verdicts;
    } catch (cause) {
      if (!(cause instanceof InspectorError) || cause instanceof HostError) throw cause;
      const message = `sudo on ${name} asks for a password, and none can be used: ${cause.message}`;
      throw new HostError(name, 'sudo', message, cause.hint);
    } finally {
      this.readers -= 1;
    }
  }
}

/** After a refusal, only the hosts that have accepted the password still get it. */
function mayTry({ destination }: Login, { acceptedAt, refusal }: Verdicts): boolean {
  return refusal === null || acceptedAt.has(destination);
}

/** sudo has refused the password, on this host or on another. */
export class RefusedPasswordError extends HostError {
  constructor(host: string, message: string, hint: string) {
    super(host, 'sudo', message, hint);
  }
}

function passwordWanted(name: string): HostError {
  const hint = 'Give it with --sudo-password-file <file>, or run the command on a terminal';
  return new HostError(name, 'sudo', `sudo on ${name} asks for a password`, hint);
}

export function passwordExpired(name: string, target: string, words: string): HostError {
  return new RefusedPasswordError(
    name,
    `the password of the login user on ${name} has expired (${words.replace(/\.$/, '')})`,
    `Change it with "ssh -t ${shellQuote(target)} passwd", or have an administrator renew it. ` +
      'Then run this again with the new password',
  );
}

function passwordRefused(name: string, words: string, remedy: string): HostError {
  if (words === '') return new RefusedPasswordError(name, `sudo on ${name} does not accept the password`, remedy);
  const message = `sudo on ${name} was given the password, and refuses to run a shell (${words.replace(/\.$/, '')})`;
  return new RefusedPasswordError(
    name,
    message,
    `The user needs a rule such as "<user> ALL=(ALL) ALL" in its sudoers. ${remedy}`,
  );
}

let current = new SudoPasswords(null);

const scoped = new AsyncLocalStorage<SudoPasswords>();

/** One password serves all hosts of this process, however they were named, unless it works on several clusters. */
export function sudoPasswords(): SudoPasswords {
  return scoped.getStore() ?? current;
}

/** Returns a function whose work, and all that this starts, takes its password from this source alone. */
export function scopeSudoPassword(source: SudoPasswordSource | null): <T>(work: () => T) => T {
  const passwords = new SudoPasswords(source);
  return (work) => scoped.run(passwords, work);
}

export function setSudoPasswordSource(source: SudoPasswordSource | null): void {
  current = new SudoPasswords(source);
}
