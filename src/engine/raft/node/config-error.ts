import { EXIT, InspectorError, RefusedError } from '../../errors.ts';

/** A member's configuration file is invalid. `place` is the path inside the file, such as `timing.heartbeatMs`. */
export class ConfigError extends InspectorError {
  readonly code = 'CONFIG';
  readonly exitCode = EXIT.usage;

  constructor(
    readonly file: string,
    readonly place: string,
    readonly problem: string,
    hint: string,
    options: ErrorOptions & { line?: number | null } = {},
  ) {
    const where = [options.line == null ? '' : `line ${options.line}`, place].filter(Boolean).join(': ');
    super(`${file}${where === '' ? '' : `, ${where}`}: ${problem}`, hint, options);
  }
}

/** Explains why a port is unavailable, with the setting that names it. Other errors are passed on. */
export function toListenError(error: unknown, file: string, key: string, address: string): unknown {
  const { code, path: subject } = error as NodeJS.ErrnoException;
  // An error that names a file is not about the address.
  if (subject !== undefined) return error;
  if (code === 'EADDRINUSE')
    return new RefusedError(
      'address-in-use',
      `another process already listens on ${address}`,
      `Stop it, or give this member another address: ${key} in its configuration`,
      { cause: error },
    );
  if (!['EADDRNOTAVAIL', 'EACCES', 'ENOTFOUND', 'EAI_AGAIN'].includes(code ?? '')) return error;
  return new ConfigError(
    file,
    key,
    `cannot listen on ${address} (${code})`,
    'Use an address of this machine and a port that this user may open',
    { cause: error },
  );
}
