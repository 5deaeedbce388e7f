const INVISIBLE = /[\u00a0\u2000-\u200b\u202f\u2060\u3000\ufeff\u2018\u2019\u201c\u201d]/;

/** Names the first character that passes for a space or a quote, as text copied from a web page has them. */
export function describeInvisible(text: string): string | null {
  const [found] = INVISIBLE.exec(text) ?? [];
  if (found === undefined) return null;
  const code = `U+${found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
  if (/[\u2018-\u201d]/.test(found)) return `a typographic quote (${code})`;
  return `${/[\u00a0\u202f]/.test(found) ? 'a no-break' : 'an unusual'} space (${code})`;
}
