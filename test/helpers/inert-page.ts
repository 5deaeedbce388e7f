import assert from 'node:assert/strict';
import { readStrictly } from './strict-markup.ts';

const MAX_BYTES = 300_000;
const TAGS = new Set([
  'html',
  'head',
  'meta',
  'title',
  'style',
  'body',
  'header',
  'main',
  'nav',
  'section',
  'figure',
  'details',
  'summary',
  'div',
  'span',
  'p',
  'b',
  'small',
  'a',
  'h1',
  'h2',
  'h3',
  'dl',
  'dt',
  'dd',
  'ul',
  'li',
  'table',
  'caption',
  'thead',
  'tbody',
  'tr',
  'th',
  'td',
  'pre',
  'code',
  'svg',
  'g',
  'rect',
  'circle',
  'path',
  'line',
  'text',
]);
const ATTRIBUTES = new Set([
  'lang',
  'charset',
  'http-equiv',
  'content',
  'name',
  'class',
  'id',
  'href',
  'scope',
  'tabindex',
  'role',
  'aria-label',
  'aria-hidden',
  'viewBox',
  'preserveAspectRatio',
  'width',
  'height',
  'x',
  'y',
  'x1',
  'y1',
  'x2',
  'y2',
  'cx',
  'cy',
  'r',
  'rx',
  'd',
  'stroke-width',
  'text-anchor',
]);

/** Holds for every report, whatever it is about. */
export function assertInert(html: string): ReturnType<typeof readStrictly> {
  const read = readStrictly(html);
  for (const { name, attributes } of read.tags) {
    assert.ok(TAGS.has(name), `<${name}> has no place in a report`);
    for (const [attribute, value] of attributes) {
      assert.ok(ATTRIBUTES.has(attribute), `${attribute} on <${name}>`);
      if (attribute === 'href') assert.match(value, /^#[a-z0-9-]+$/, 'links stay within the page');
    }
  }
  assert.ok(Buffer.byteLength(html) < MAX_BYTES, `${Buffer.byteLength(html)} bytes`);
  // oxlint-disable-next-line no-control-regex -- none may be left
  assert.doesNotMatch(html, /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202a-\u202e]|\p{Cs}/u);
  return read;
}
