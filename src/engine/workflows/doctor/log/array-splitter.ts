// Log services export their records as one JSON array, often without a single line break.

/** A byte order mark may come first. */
const ARRAY_OF_RECORDS = /^(?:\u00ef\u00bb\u00bf)?[ \t]*(?=\[ *\{ *")/;
const BETWEEN_RECORDS = '[], \t';

/** Puts each record of an array that begins the input on a line of its own. It holds no text between two chunks. */
export class ArraySplitter {
  private stage: 'start' | 'array' | 'rest' = 'start';
  private hasRecord = false;
  /** How many braces are open. */
  private depth = 0;
  private isInString = false;
  private isEscaped = false;

  split(chunk: Buffer): Buffer {
    if (this.stage === 'rest') return chunk;
    const text = chunk.toString('latin1');
    const from = this.stage === 'start' ? ARRAY_OF_RECORDS.exec(text)?.[0].length : 0;
    this.stage = from === undefined ? 'rest' : 'array';
    return from === undefined ? chunk : Buffer.from(this.splitText(text.slice(from)), 'latin1');
  }

  private splitText(text: string): string {
    let lines = '';
    let from = 0;
    for (let at = 0; at < text.length && this.stage === 'array'; at += 1) {
      const character = text.charAt(at);
      if (character === '\n' || character === '\r') this.stage = 'rest';
      else if (this.depth > 0) this.follow(character);
      else if (BETWEEN_RECORDS.includes(character)) {
        lines += text.slice(from, at);
        from = at + 1;
      } else {
        lines += text.slice(from, at) + (this.hasRecord ? '\n' : '');
        from = at;
        this.hasRecord = true;
        if (character === '{') this.depth = 1;
        else this.stage = 'rest';
      }
    }
    return lines + text.slice(from);
  }

  private follow(character: string): void {
    if (this.isEscaped) this.isEscaped = false;
    else if (character === '"') this.isInString = !this.isInString;
    else if (this.isInString) this.isEscaped = character === '\\';
    else if (character === '{') this.depth += 1;
    else if (character === '}') this.depth -= 1;
  }
}
