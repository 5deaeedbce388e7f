import fs from 'node:fs';
import path from 'node:path';
import { UnreadableError } from '../../engine/errors.ts';
import { HIDDEN } from '../../engine/model/secrets.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import type { SudoPassword } from '../../engine/sites/sudo-password.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { readCredentialFile } from '../../engine/system/text-file.ts';
import { showWarning } from '../frame/output-options.ts';

const MAX_FILE_BYTES = 4096;
/** Older versions of sudo stop reading here, and would leave the rest to the shell. */
const MAX_PASSWORD_BYTES = 255;
const ONE_LINE = 'Write only the password into it. To take it from a program, give --sudo-password-file <(program)';

/** Why sudo could not be given this text as a password, or null. */
export function findPasswordFlaw(text: string): string | null {
  if (text === '') return 'is empty';
  if (/[\r\n]/.test(text)) return 'has more than one line';
  if (text.includes('\0')) return 'has a NUL character';
  return Buffer.byteLength(text) > MAX_PASSWORD_BYTES ? `is longer than ${MAX_PASSWORD_BYTES} bytes` : null;
}

/** A file that holds the password for sudo. It is read for each use, so that a running shipper notices a new one. */
export class PasswordFile {
  readonly path: string;
  private last: SudoPassword | null = null;

  /** @param origin The flag, the variable or the profile that names it. */
  constructor(
    given: string,
    private readonly origin: string,
  ) {
    this.path = given === '-' ? '/dev/stdin' : path.resolve(given);
  }

  /** False for a pipe, which a later command cannot read again. */
  get isLasting(): boolean {
    return !/^\/(?:dev\/(?:stdin$|fd\/)|proc\/)/.test(this.path);
  }

  /** @throws {UnreadableError} Only if it has never been read, because a file is incomplete while it is rewritten. */
  read(): SudoPassword {
    const { last } = this;
    if (last === null) this.last = this.readFirst();
    else this.last = this.isLasting ? orElse(() => this.readAgain(), last) : last;
    return this.last;
  }

  private readFirst(): SudoPassword {
    if (!fs.existsSync(this.path))
      throw new UnreadableError(
        HIDDEN,
        `${this.origin} names no file on this machine that you can read. The name is not shown, because it may be the password itself`,
        'Put the password into a file with mode 600, and name that file',
      );
    const password = this.readAgain();
    const stat = fs.statSync(this.path);
    if (stat.isFile() && (stat.mode & 0o044) !== 0)
      showWarning(`Other users can read the password for sudo. Run: chmod 600 ${shellQuote(this.path)}`);
    return password;
  }

  private readAgain(): SudoPassword {
    const text = readCredentialFile(this.path, MAX_FILE_BYTES).replace(/[\r\n]+$/, '');
    const flaw = findPasswordFlaw(text);
    if (flaw !== null) throw new UnreadableError(this.path, `the password for sudo ${flaw}`, ONE_LINE);
    const stat = fs.statSync(this.path);
    return {
      text,
      edition: stat.isFile() ? String(stat.mtimeMs) : '',
      remedy: `Check the password in ${this.path}. It is tried only once, so that the account is not locked`,
    };
  }
}
