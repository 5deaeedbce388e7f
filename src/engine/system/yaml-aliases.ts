/** Far more than any file that the tool reads can hold without aliases, counted in values and characters. */
const MAX_EXPANDED_SIZE = 16 * 1024 * 1024;
const MAX_DEPTH = 200;

/** Has a `reason` like the errors of the YAML parser, so that callers report both in the same way. */
export class AliasError extends Error {
  readonly reason = this.message;

  constructor(
    message: string,
    readonly path: readonly string[],
  ) {
    super(message);
  }
}

/**
 * Returns a parsed YAML document after checking its size with all aliases expanded. A few hundred bytes of aliases that
 * refer to each other can stand for gigabytes, which any code that walks the document would then visit.
 * @throws {Error} When it is too large, or contains itself.
 */
export function withBoundedAliases<T>(document: T): T {
  const sizes = new Map<object, number>();
  const path: string[] = [];
  const measure = (value: unknown): number => {
    if (typeof value !== 'object' || value === null) return typeof value === 'string' ? 8 + value.length : 8;
    if (path.length > MAX_DEPTH) throw new AliasError('an alias refers to itself, or the nesting is too deep', path);
    let size = sizes.get(value);
    if (size !== undefined) return size;
    size = 8;
    for (const [key, inner] of Object.entries(value)) {
      path.push(key);
      size += key.length + measure(inner);
      if (size > MAX_EXPANDED_SIZE)
        throw new AliasError('its aliases expand to a document that is far too large', path);
      path.pop();
    }
    sizes.set(value, size);
    return size;
  };
  measure(document);
  return document;
}
