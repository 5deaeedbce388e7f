import { orElse } from '../../../system/or-else.ts';

/** Whether `key` may lead to a wanted string, given that the keys above it do. `depth` counts from 0. */
export type Wanted = (key: string, depth: number) => boolean;

/** Receives the path and the value of a string, or null for the key of an object. The path is reused afterwards. */
export type Found = (path: readonly string[], value: string | null) => void;

/** A longer string is treated as empty. */
const MAX_STRING_BYTES = 1 << 20;
const MAX_DEPTH = 10_000;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const [OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY, COMMA, COLON] = [0x7b, 0x7d, 0x5b, 0x5d, 0x2c, 0x3a];

/**
 * Extracts a few strings from a JSON document of any size, chunk by chunk, and holds only those in memory. It skips
 * arrays, and checks only as much of the grammar as it needs.
 */
export class JsonStrings {
  /** Keys that lead here, as long as all of them are wanted. */
  private readonly path: string[] = [];
  /** For each open bracket, whether it opened an object. */
  private readonly open: boolean[] = [];
  private isKey = false;
  private inString = false;
  private isEscaped = false;
  private isBroken = false;
  /** Bytes of the string that is being read; null while it is not wanted. */
  private held: Buffer[] | null = null;
  private heldBytes = 0;

  constructor(
    private readonly wanted: Wanted,
    private readonly found: Found,
  ) {}

  push(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && !this.isBroken; at++) {
      if (this.inString) at = this.string(chunk, at);
      else if (chunk[at] === QUOTE) this.beginString();
      else this.step(chunk[at] as number);
    }
  }

  /** Whether the document ended where it should. */
  end(): boolean {
    return !this.isBroken && !this.inString && this.open.length === 0;
  }

  /** Continues a string at `from`. Returns the position of its closing quote, or the end of the chunk. */
  private string(chunk: Buffer, from: number): number {
    let at = from;
    if (this.isEscaped) at++;
    this.isEscaped = false;
    for (;;) {
      const quote = chunk.indexOf(QUOTE, at);
      const end = quote < 0 ? chunk.length : quote;
      let escapes = 0;
      while (end - escapes > at && chunk[end - escapes - 1] === BACKSLASH) escapes++;
      if (quote >= 0 && escapes % 2 === 1) {
        at = quote + 1;
        continue;
      }
      this.hold(chunk, from, end);
      if (quote >= 0) this.endString();
      else this.isEscaped = escapes % 2 === 1;
      return end;
    }
  }

  private step(byte: number): void {
    const { open } = this;
    if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
      open.push(byte === OPEN_OBJECT);
      this.isKey = byte === OPEN_OBJECT;
      if (open.length > MAX_DEPTH) this.isBroken = true;
    } else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) {
      this.leaveKey();
      if (open.pop() !== (byte === CLOSE_OBJECT)) this.isBroken = true;
      this.isKey = false;
    } else if (byte === COMMA) {
      this.leaveKey();
      this.isKey = open.at(-1) === true;
    } else if (byte === COLON) this.isKey = false;
  }

  /** After a value, the current key of the innermost object no longer applies. */
  private leaveKey(): void {
    this.path.length = Math.min(this.path.length, Math.max(0, this.open.length - 1));
  }

  /** A string is kept if wanted keys led to its object. For a value, its own key must be wanted too. */
  private beginString(): void {
    this.inString = true;
    this.held = this.path.length === this.open.length - (this.isKey ? 1 : 0) ? [] : null;
    this.heldBytes = 0;
  }

  private hold(chunk: Buffer, from: number, to: number): void {
    if (this.held === null || to <= from) return;
    this.heldBytes += to - from;
    if (this.heldBytes > MAX_STRING_BYTES) this.held = [];
    else this.held.push(Buffer.from(chunk.subarray(from, to)));
  }

  private endString(): void {
    this.inString = false;
    if (this.held === null) return;
    const text = this.heldBytes > MAX_STRING_BYTES ? '' : decodeString(Buffer.concat(this.held));
    this.held = null;
    if (!this.isKey) return this.found(this.path, text);
    if (!this.wanted(text, this.path.length)) return;
    this.path.push(text);
    this.found(this.path, null);
  }
}

function decodeString(raw: Buffer): string {
  const text = raw.toString('utf8');
  if (!text.includes('\\')) return text;
  return orElse(() => JSON.parse(`"${text}"`) as string, '');
}
