import { JOINED_BYTES, JOINED_SEGMENTS } from '../join.ts';

/** Holds the newest segments by their names, up to twice what one joined object takes. */
export class PlainSegments {
  readonly contents = new Map<string, Buffer>();
  private bytes = 0;

  add(name: string, content: Buffer): void {
    // The output of zlib can be a small part of a much larger buffer.
    this.contents.set(name, Buffer.from(content));
    this.bytes += content.length;
    for (const [oldest, { length }] of this.contents) {
      if (this.contents.size <= 2 * JOINED_SEGMENTS && this.bytes <= 2 * JOINED_BYTES) return;
      this.contents.delete(oldest);
      this.bytes -= length;
    }
  }
}
