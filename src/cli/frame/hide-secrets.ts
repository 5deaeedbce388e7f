import fs from 'node:fs';
import { HIDDEN, hideCredentials, hideSecrets, looksLikeSecretFor } from '../../engine/model/secrets.ts';
import { endsLikeKey } from '../../engine/raft/node/key-source.ts';
import { mayBeToken } from '../../engine/system/text-file.ts';

const KEY_COMMANDS = new Set<string | undefined>(['--encryption-key-command', '--unseal-command']);

const TOKEN_FILE = /^--(?:\w+-)?token-file$/;
const KEY_FILE = /^--(?:(?:ca-|peer-)?(?:key|cert)|cacert|identity|recipient|kubeconfig)$/;

/** Replaces the values of flags for which `isHidden` holds, whether they follow an equals sign or are the next word. */
function hideValues(words: readonly string[], isHidden: (flag: string, value: string) => boolean): string[] {
  return words.map((word, at) => {
    const [, flag, value = ''] = /^(--\w[\w-]*)=(.*)$/s.exec(word) ?? [];
    if (flag !== undefined) return isHidden(flag, value) ? `${flag}=${HIDDEN}` : word;
    return isHidden(words[at - 1] ?? '', word) ? HIDDEN : word;
  });
}

/**
 * Takes out a key or a token that was given in place of its file, before the line is parsed. What is left names no file
 * either, so the command behaves as it would have, but no message, suggested command or record can repeat the secret.
 */
export function withoutMisplacedSecrets(words: readonly string[]): string[] {
  const withoutAnswer = words.map((word) => word.replace(/^(--ask-sudo-password=).*/s, `$1${HIDDEN}`));
  return hideValues(withoutAnswer, (flag, value) => {
    // A password can have any form.
    if (flag === '--sudo-password-file') return value !== '-' && !fs.existsSync(value);
    return (TOKEN_FILE.test(flag) || KEY_FILE.test(flag)) && looksLikeSecretFor(flag, value) && !fs.existsSync(value);
  });
}

/**
 * A command line as it may be written to a transcript or a log. Passwords and tokens are hidden, and so are the
 * commands that can hold a key.
 * @param values The user's data among the words, which is hidden as well.
 */
export function withoutSecrets(words: readonly string[], values: readonly unknown[] = []): string[] {
  const isToken = (flag: string, value: string): boolean => TOKEN_FILE.test(flag) && mayBeToken(value);
  return hideValues(withoutMisplacedSecrets(words), isToken).map((word, at) => {
    const [, flag, value] = /^(--[\w-]+)=(.*)$/s.exec(word) ?? [];
    if (KEY_COMMANDS.has(flag) || (flag !== undefined && values.includes(value))) return `${flag}=<hidden>`;
    if (flag === '--endpoint') return `${flag}=${hideCredentials(value ?? '')}`;
    if (words[at - 1] === '--endpoint') return hideCredentials(word);
    const isKey = `${words[at - 1]} ${word}`.includes('--encryption-key-file') && endsLikeKey(word);
    return KEY_COMMANDS.has(words[at - 1]) || isKey || values.includes(word) ? '<hidden>' : hideSecrets(word);
  });
}
