/** Far more than any file that the tool reads can hold without aliases, counted in values and characters. */
const MAX_EXPANDED_SIZE = 16 * 1024 * 1024;
const MAX_DEPTH = 200;

/** Has a `reason` like the errors of the YAML parser, so that callers report both in the same way. */
class AliasError extends Error {
  readonly reason = this.message;
}

/**
 * Returns a parsed YAML document after checking its size with all aliases expanded. A few hundred bytes of aliases that
 * refer to each other can stand for gigabytes, which any code that walks the document would then visit.
 * @throws {Error} When it is too large, or contains itself.
 */
export function withBoundedAliases<T>(document: T): T {
  const sizes = new Map<object, number>();
  const measure = (value: unknown, depth: number): number => {
    if (typeof value !== 'object' || value === null) return typeof value === 'string' ? 8 + value.length : 8;
    if (depth > MAX_DEPTH) throw new AliasError('an alias refers to itself, or the nesting is too deep');
    const size =
      sizes.get(value) ??
      Object.entries(value).reduce((sum, [key, inner]) => sum + key.length + measure(inner, depth + 1), 8);
    if (size > MAX_EXPANDED_SIZE) throw new AliasError('its aliases expand to a document that is far too large');
    sizes.set(value, size);
    return size;
  };
  measure(document, 0);
  return document;
}
