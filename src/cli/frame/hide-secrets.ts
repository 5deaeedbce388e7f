import { hideCredentials, hideSecrets } from '../../engine/model/secrets.ts';
import { endsLikeKey } from '../../engine/raft/node/key-source.ts';

const KEY_COMMANDS = new Set<string | undefined>(['--encryption-key-command', '--unseal-command']);

/**
 * A command line as it may be written to a transcript or a log. Passwords and tokens are hidden, and so are the
 * commands that can hold a key.
 * @param values The user's data among the words, which is hidden as well.
 */
export function withoutSecrets(words: readonly string[], values: readonly unknown[] = []): string[] {
  return words.map((word, at) => {
    const [, flag, value] = /^(--[\w-]+)=(.*)$/s.exec(word) ?? [];
    if (KEY_COMMANDS.has(flag) || (flag !== undefined && values.includes(value))) return `${flag}=<hidden>`;
    if (flag === '--endpoint') return `${flag}=${hideCredentials(value ?? '')}`;
    if (words[at - 1] === '--endpoint') return hideCredentials(word);
    const isKey = `${words[at - 1]} ${word}`.includes('--encryption-key-file') && endsLikeKey(word);
    return KEY_COMMANDS.has(words[at - 1]) || isKey || values.includes(word) ? '<hidden>' : hideSecrets(word);
  });
}
