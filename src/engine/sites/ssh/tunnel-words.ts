import { stripVTControlCharacters } from 'node:util';
import { printable } from '../../model/control-characters.ts';

/** What OpenSSH itself prints when a proxy gives it no connection. The ssh to a jump host counts as OpenSSH too. */
const OF_OPENSSH = new RegExp(
  [
    '^(?:kex|ssh)_exchange_identification',
    '^banner exchange',
    'during banner exchange$',
    String.raw`^Connection (?:closed by|reset by|to) \S+ port \d+`,
    String.raw`^channel \d+: open failed`,
    '^stdio forwarding failed',
    '^ssh: ',
    '^mux_client_',
    '^Warning: Permanently added',
    '^Killed by signal',
  ].join('|'),
);
const MAX_LINES = 3;
const MAX_CHARACTERS = 300;

/** The last words of a `ProxyCommand`, as one printable line. Empty if it has said nothing. */
export function tunnelWords(words: string): string {
  const lines = stripVTControlCharacters(words)
    .split(/[\r\n]+/)
    .map((line) => line.trim())
    .filter((line) => line !== '' && !OF_OPENSSH.test(line));
  // Some tunnels follow their error with a page of advice.
  const errorAt = lines.findLastIndex((line) => /\b(?:ERR|ERROR|FATAL)\b|^Error\b|^An error occurred/.test(line));
  const from = errorAt >= 0 ? errorAt : Math.max(0, lines.length - MAX_LINES);
  const chosen = lines.slice(from, from + MAX_LINES).join(' ');
  const characters = Array.from(printable(chosen.replaceAll(/\s+/g, ' ').replace(/\.$/, '')));
  return characters.slice(0, MAX_CHARACTERS).join('') + (characters.length > MAX_CHARACTERS ? '…' : '');
}
