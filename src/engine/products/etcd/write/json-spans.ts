/** Where a value lies: `[from, to)` in bytes. */
export interface Span {
  from: number;
  to: number;
}

const [QUOTE, BACKSLASH, COMMA, COLON] = [0x22, 0x5c, 0x2c, 0x3a];
const [OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] = [0x7b, 0x7d, 0x5b, 0x5d];
/** Deeper than any path that is asked for. */
const MAX_DEPTH = 8;
const MAX_KEY_BYTES = 200;

/**
 * Finds values of a JSON document of any size by their path of keys (`Root/Children/0`), reading it once in chunks and
 * holding none of it. The document is taken for well-formed; keys on the way must need no escapes. A path that is not
 * there is missing in the answer.
 */
export function findSpans(chunks: Iterable<Uint8Array>, paths: readonly string[]): Map<string, Span> {
  const wanted = new Set(paths);
  const found = new Map<string, Span>();
  /** Key last read at each depth, and the path of a wanted value that is open there. */
  const keys: string[] = [];
  const open: (string | null)[] = [];
  const isObject: boolean[] = [];
  let [depth, offset] = [0, 0];
  let [inText, isEscaped, isKey] = [false, false, false];
  let text: number[] = [];
  const close = (at: number): void => {
    const path = open[depth];
    if (path != null) found.set(path, { from: (found.get(path) as Span).from, to: at });
    open[depth] = null;
  };
  for (const chunk of chunks) {
    for (let i = 0; i < chunk.length; i++) {
      const byte = chunk[i] as number;
      if (inText) {
        if (isEscaped) isEscaped = false;
        else if (byte === BACKSLASH) isEscaped = true;
        else if (byte === QUOTE) {
          inText = false;
          if (isKey) keys[depth] = Buffer.from(text).toString();
        } else if (isKey && text.length < MAX_KEY_BYTES) text.push(byte);
        continue;
      }
      if (byte === QUOTE) {
        inText = true;
        // Until its colon is seen, every text of an object may be a key; a value that is a text ends with the next
        // comma or brace.
        isKey = depth <= MAX_DEPTH && isObject[depth] === true;
        if (isKey) text = [];
      } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        depth++;
        if (depth > MAX_DEPTH) continue;
        isObject[depth] = byte === OPEN_OBJECT;
        open[depth] = null;
      } else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) {
        if (depth <= MAX_DEPTH) close(offset + i);
        depth--;
      } else if (depth > MAX_DEPTH) continue;
      else if (byte === COMMA) close(offset + i);
      else if (byte === COLON) {
        const path = keys.slice(1, depth + 1).join('/');
        if (!wanted.has(path) || !isObject.slice(1, depth + 1).every(Boolean)) continue;
        open[depth] = path;
        found.set(path, { from: offset + i + 1, to: -1 });
      }
    }
    offset += chunk.length;
  }
  return found;
}
