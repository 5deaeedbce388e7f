import assert from 'node:assert/strict';
import { z } from 'zod';
import { readYaml } from '../../../src/engine/system/read-yaml.ts';

const ITEM = z
  .strictObject({ id: z.string(), port: z.int().min(1), size: z.literal([3, 5]), on: z.boolean(), note: z.string() })
  .partial();
const SCHEMA = z.strictObject({ name: z.string(), items: z.array(z.union([z.literal('all'), ITEM])).default([]) });
const read = (text) => readYaml(text, SCHEMA, { name: 'f.yaml', hint: 'See the manual', prose: ['note'] });
const BOMB = Array.from({ length: 9 }, (_, at) => `a${at + 1}: &a${at + 1} [${`*a${at}, `.repeat(99)}x]\n`).join('');

describe("the tool's own YAML files", () => {
  it('have text as it is written, and numbers and switches where they are wanted', () => {
    const text = 'name: 5.30\nitems:\n- &a {id: 007, port: 0x10, size: 3, on: No}\n- {<<: *a, id: true, note: “a”}\n';
    const first = { id: '007', port: 16, size: 3, on: false };
    const expected = { name: '5.30', items: [first, { ...first, id: 'true', note: '“a”' }] };
    for (const each of [text, text.replaceAll('\n', '\r\n'), `---\n${text}---\n`])
      assert.deepEqual(read(each), expected);
    assert.equal(read('name: "“a”"').name, '“a”');
  });

  it('take a choice in any case, and a unit for milliseconds and bytes', () => {
    const fault = z.discriminatedUnion('kind', [
      z.object({ kind: z.literal('kill') }),
      z.object({ kind: z.literal('stop') }),
    ]);
    const schema = z
      .object({ engine: z.enum(['etcd', 'vault']), fault, forMs: z.int().max(6e6), maxBytes: z.int() })
      .partial();
    const parse = (text) => readYaml(text, schema, { name: 'f.yaml', hint: '' });
    assert.deepEqual(parse('engine: Vault\nfault: {kind: STOP}\nforMs: 1h30min\nmaxBytes: 64 KiB'), {
      engine: 'vault',
      fault: { kind: 'stop' },
      forMs: 5_400_000,
      maxBytes: 65_536,
    });
    assert.throws(() => parse('engine: Valut'), /engine: takes etcd or vault$/);
    assert.throws(() => parse('forMs: 2h'), /forMs: takes at most 6000000$/);
    assert.throws(() => parse('forMs: 1MB'), /forMs: takes milliseconds, or a duration such as 30m$/);
    assert.throws(() => parse('maxBytes: 64M'), /maxBytes: takes bytes, or a size such as 64MiB$/);
  });

  const wrong = [
    ['name: a\nitems:\n\t- all\n', /line 3: is not YAML: the line is indented with a tab$/],
    ['name: a\nitems:\n  - id: a\n   port: 1\n', /line 4: is not YAML: the indentation is wrong/],
    ['name: a\n  items: []\n', /line 2: is not YAML: the indentation is wrong/],
    ['name: a\n\nname: b\n', /line 3: is not YAML: this key is given twice$/],
    ['#\nname: hunter2: b\n', /line 2: is not YAML: the value contains a colon and a space$/],
    ['#\nname: @hunter2\n', /line 2: is not YAML: the value begins with a quote or another special character$/],
    ['name: a\nitems\nb: 1\n', /line [23]: is not YAML: .* lacks its ": "$/],
    ['name: “a: b”\n', /line 1: is not YAML: .*; line 1 has a typographic quote/],
    ['#\nname: “hunter2”\n', /line 2: name: stands in typographic quotes$/],
    ['name: "hunter2\n', /line \d: is not YAML: a quote or a bracket above is not closed/],
    ['name: "C:\\data"\n', /line 1: is not YAML: a backslash/],
    ['#\nname: *hunter2\n', /line 2: is not YAML: a value that begins with \* is an alias/],
    ['#\nname: !hunter2\n', /line 2: is not YAML: a value that begins with ! is a tag$/],
    ['#\n---\nname: a\n---\nname: b\n', /line 4: a second document begins here$/],
    ['```yaml\nname: a\n```\n', /line 1: is not YAML: the line is a fence of Markdown$/],
    ['name: a\nitems:\n- size: "3"\n', /line 3: items\.0\.size: takes 3 or 5, without quotes$/],
    ['# nothing\n', /^f\.yaml: is empty$/],
    [`a0: &a0 x\n${BOMB}`, /line 5: its aliases expand to a document that is far too large$/],
    ['name: a\nitems: &a\n  - all\n  - *a\n', /line 4: an alias refers to itself/],
    ['hunter2\n', /line 1: takes lines of the form "name: value"$/],
    ['items: []\n', /line 1: name: is missing$/],
    ['#\nname:\n', /line 2: name: has no value$/],
    ['name: a\nitems:\n- id: a\n  prot: hunter2\n', /line 4: items\.0: unknown key "prot"$/],
    ['{name: a, token:hunter2}', /line 1: unknown key "token:<hidden>"$/],
    ['name: a\nitems:\n- port: "1"\n', /line 3: items\.0\.port: takes a number, without quotes$/],
    ['name: a\nitems:\n- all\n- port: 0\n', /line 4: items\.1\.port: takes at least 1$/],
    ['name: a\ritems:\r- size: 4\r', /line 3: items\.0\.size: takes 3 or 5$/],
    ['name: a\nitems: hunter2\n', /line 2: items: takes a list/],
  ];
  for (const [text, message] of wrong)
    it(`are refused with ${message.source}`, () => {
      assert.throws(() => read(text), { message, exitCode: 2 });
      assert.throws(
        () => read(text),
        (error) => !`${error.message}${error.hint}${error.cause}`.includes('hunter2'),
      );
    });
});
