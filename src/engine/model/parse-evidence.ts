import { CorruptDataError } from '../errors.ts';
import { type Evidence, evidenceDigest } from './evidence.ts';
import { commandText, placeholder } from './command.ts';

/**
 * Reads an evidence file's text. The schema library is loaded here, on the first file.
 * @throws {CorruptDataError} When it is not JSON, not an evidence file of this version, or changed after it was sealed.
 */
export async function parseEvidence(text: string, file: string): Promise<Evidence> {
  const hint = `Collect it again from the disk: ${commandText('recover collect', [placeholder('data directory')])}`;
  if (holdsTooMuch(text))
    throw new CorruptDataError(
      file,
      0,
      `is not evidence of a member: it holds more than ${MAX_VALUES.toLocaleString('en')} values`,
      hint,
    );
  let raw: unknown;
  try {
    raw = JSON.parse(text);
  } catch (cause) {
    throw new CorruptDataError(file, 0, 'is not whole JSON', hint, { cause });
  }
  const { checkEvidence } = await import('./evidence-schema.ts');
  const checked = checkEvidence(raw);
  if (typeof checked === 'string') throw new CorruptDataError(file, 0, checked, hint);
  if (evidenceDigest(checked) !== checked.digest) {
    throw new CorruptDataError(
      file,
      0,
      'its content does not match its digest: it was changed after it was collected',
      hint,
    );
  }
  return checked;
}

/** A real file holds some thousands; each takes many times its length in memory once it is parsed. */
const MAX_VALUES = 1_000_000;

/** Looked at before anything is made of the text: what is in strings counts too, which no real file comes near. */
function holdsTooMuch(text: string): boolean {
  let values = 0;
  for (let at = 0; at < text.length; at++)
    if (BEGINS_VALUE.has(text.charCodeAt(at)) && ++values > MAX_VALUES) return true;
  return false;
}

const BEGINS_VALUE = new Set([...',[{'].map((char) => char.charCodeAt(0)));
