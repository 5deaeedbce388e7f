import { RefusedError } from '../../errors.ts';
import { ConfigError } from './config-error.ts';

export function splitAddress(address: string): { host: string; port: number } {
  const at = address.lastIndexOf(':');
  return { host: address.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(address.slice(at + 1)) };
}

/** Explains why a port is unavailable, with the setting that names it. Other errors are passed on. */
export function toListenError(error: unknown, file: string, key: string, address: string): unknown {
  const { code } = error as NodeJS.ErrnoException;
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
