import { randomBytes } from 'node:crypto';
import { escapeJson, hasRawMarks } from './escape.ts';
import { isRecord } from '../../engine/model/is-record.ts';

/** JSON has no 64-bit integers: a safe one prints as a number, a larger one as a string, never rounded. */
function replacer(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : value.toString();
  if (value instanceof Map) return Object.fromEntries(value);
  if (value instanceof Set || isLazy(value)) return [...(value as Iterable<unknown>)];
  return value;
}

export function toJson(value: unknown, indent?: number): string {
  return escapeJson(JSON.stringify(value, replacer, indent) ?? 'null');
}

/** A list that is produced while it is read: any iterable except arrays, maps, sets, text and bytes. */
function isLazy(value: unknown): value is Iterable<unknown> {
  if (typeof value !== 'object' || value === null || !(Symbol.iterator in value)) return false;
  return !Array.isArray(value) && !(value instanceof Map) && !(value instanceof Set) && !ArrayBuffer.isView(value);
}

/** Whether an answer's data is, or directly holds, such a list; it then has to be written before its end is known. */
export function holdsLazy(data: unknown): boolean {
  if (isLazy(data)) return true;
  return isRecord(data) && Object.values(data).some(isLazy);
}

/**
 * The pieces of one indented JSON document, with lists up to the second level written element by element: memory stays
 * flat however long a log is. An error inside a list closes it and goes to `onError`, so that the JSON stays valid.
 */
export function* jsonPieces(value: unknown, onError: (error: unknown) => void, depth = 0): Generator<string> {
  const inner = '  '.repeat(depth + 1);
  const outer = '  '.repeat(depth);
  if (isLazy(value)) {
    yield '[';
    let separator = '\n';
    try {
      for (const element of value) {
        yield `${separator}${inner}${nested(element, depth + 1)}`;
        separator = ',\n';
      }
    } catch (error) {
      onError(error);
    }
    yield separator === '\n' ? ']' : `\n${outer}]`;
  } else if (depth < 3 && isRecord(value) && Object.values(value).some(holdsLazy)) {
    yield '{';
    let separator = '\n';
    for (const [key, field] of Object.entries(value)) {
      if (field === undefined) continue;
      yield `${separator}${inner}${JSON.stringify(key)}: `;
      yield* jsonPieces(field, onError, depth + 1);
      separator = ',\n';
    }
    yield `\n${outer}}`;
  } else {
    yield nested(value, depth);
  }
}

function nested(value: unknown, depth: number): string {
  return toJson(value, 2).replaceAll('\n', `\n${'  '.repeat(depth)}`);
}

/**
 * Formats a value as YAML that is safe to print. js-yaml does not escape direction marks and invisible characters,
 * which
 * can reverse the rest of a line on a terminal. Text that contains one is written as a JSON string, which is valid
 * YAML.
 * `folds`: long lines are wrapped; commands are easier to copy when they are not.
 */
export async function toYaml(value: unknown, { folds = true } = {}): Promise<string> {
  const { dump } = await import('js-yaml');
  const stem = `text${randomBytes(8).toString('hex')}n`;
  const held: string[] = [];
  const plain: unknown = JSON.parse(toJson(value), (_key, value: unknown) => {
    if (typeof value !== 'string' || !hasRawMarks(value)) return value;
    held.push(value);
    return `${stem}${held.length - 1}e`;
  });
  return dump(plain, folds ? {} : { lineWidth: -1 }).replaceAll(new RegExp(`${stem}(\\d+)e`, 'g'), (_, at: string) =>
    escapeJson(JSON.stringify(held[Number(at)])),
  );
}
