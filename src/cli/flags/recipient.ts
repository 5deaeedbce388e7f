import fs from 'node:fs';
import { UsageError } from '../../engine/errors.ts';
import { HIDDEN, looksLikeSecret } from '../../engine/model/secrets.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import { listFlag } from './common.ts';

/** `--recipient`. It names what is given most often in place of a public key. The key is checked when it is used. */
export const recipientFlag = (helpGroup: string, summary: string) =>
  listFlag('<age1...>', summary, { helpGroup, parse: refuseOtherThanKey });

async function refuseOtherThanKey(word: string): Promise<string> {
  if (word === HIDDEN || looksLikeSecret(word))
    throw new UsageError(
      'the recipient looks like a private key or a token, and is not shown',
      'Give the public key, which begins with age1. age-keygen -y prints it for the file of a private key',
    );
  if (!/^age1[a-z\d]+$/.test(word) && fs.existsSync(word))
    throw new UsageError(
      `${word} is a file, and this flag takes the public key itself`,
      `Give the key that this prints: grep -o 'age1[a-z0-9]*' ${shellQuote(word)}`,
    );
  return word;
}
