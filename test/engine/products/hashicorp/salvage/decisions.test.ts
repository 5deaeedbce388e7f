// The log and the patchwork are built here, so that each rule can be shown at its limit.
import assert from 'node:assert/strict';
import { bytesField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import { CopyFacts } from '../../../../../src/engine/products/hashicorp/salvage/leaf-facts.ts';
import {
  clip,
  cutOut,
  END,
  joinSpans,
  type Span,
  spanAt,
  spanOfKey,
  spanOfPrefix,
  subtract,
} from '../../../../../src/engine/products/hashicorp/salvage/key-spans.ts';
import {
  describeFoundEntries,
  listLostEntries,
} from '../../../../../src/engine/products/hashicorp/salvage/log-losses.ts';
import { isTransient, readKeyTerm } from '../../../../../src/engine/products/hashicorp/salvage/logged-writes.ts';
import type { Patchwork } from '../../../../../src/engine/products/hashicorp/salvage/patchwork.ts';
import { findStateLosses } from '../../../../../src/engine/products/hashicorp/salvage/vault-losses.ts';
import { isWithheld, VITAL_RECORDS } from '../../../../../src/engine/products/hashicorp/salvage/vault-records.ts';
import { encodeConfiguration } from '../../../../../src/engine/products/hashicorp/write/msgpack-bytes.ts';
import { logOf, sealed, write } from './described-log.ts';

const UNDECODABLE = bytesField(9, 'x');

describe('spans of keys', () => {
  const parse = (text: string): Span[] => text.split(' ').map(([from, to]) => ({ from: from!, to: to! }));
  const show = (spans: readonly Span[]): string => spans.map(({ from, to }) => from + to).join(' ');

  it('hold their first key and not their last', () => {
    assert.deepEqual(
      'abcdefg'
        .split('')
        .map((key) => spanAt(parse('bd eg'), key)?.from ?? '-')
        .join(''),
      '-bb-ee-',
    );
    assert.deepEqual(
      parse('cf de ab az cc').map((span) => show(clip(parse('bd eg'), span))),
      ['cd ef', '', '', 'bd eg', ''],
    );
  });

  it('are subtracted and joined without gaining or losing a key', () => {
    assert.equal(show(subtract(parse('ae gk'), parse('ab cd ej'))), 'bc de jk');
    assert.equal(show(joinSpans(parse('fg ac ce bd fh'))), 'ae fh');
    const spans = parse('ab cf gh');
    cutOut(spans, parse('de')[0]!);
    assert.equal(show(spans), 'ab cd ef gh');
  });
});

describe('the writes in a described log of Vault', () => {
  it('are known only between entries that are lost or cannot be decoded', () => {
    const logged = logOf(write('a'), null, write('a'), write('b'), UNDECODABLE, write('c'));
    assert.deepEqual(logged.breaks, [
      { from: 2, to: 2 },
      { from: 5, to: 5 },
    ]);
    const ranges = [
      [0, 1],
      [1, 2],
      [2, 4],
      [2, 5],
      [5, 6],
      [5, 7],
      [9, 9],
    ];
    assert.deepEqual(
      ranges.map(([after, to]) => logged.isUnbroken(after!, to!)),
      [true, false, true, false, true, false, true],
    );
    assert.deepEqual([logged.keysIn('b', 'c'), logged.keysIn('', END)], [['b'], ['a', 'b', 'c']]);
  });

  it('agree with a value that is at least as new as its state claims', () => {
    const logged = logOf(
      write('x'),
      write('a', sealed(1)),
      write('a', sealed(2)),
      write('a', null),
      write('a', sealed(3)),
      null,
    );
    const verdicts = (value: Buffer | null): string =>
      [1, 2, 3, 4, 5, 6].map((applied) => logged.compare('a', value, applied).verdict[0]).join('');
    assert.deepEqual([sealed(1), sealed(2), null, sealed(3), sealed(9)].map(verdicts), [
      'aaddda',
      'aaadda',
      'aaaada',
      'aaaaaa',
      'adddda',
    ]);
    assert.deepEqual(logged.compare('a', sealed(2, 7), 3), { writtenAt: 3, verdict: 'torn' });
    assert.deepEqual(
      [logged.compare('a', sealed(1), 5).writtenAt, logged.compare('other', null, 5)],
      [2, { writtenAt: 0, verdict: 'agrees' }],
    );
  });

  it('count as a match only where a copy holds that very value', () => {
    const facts = new CopyFacts(logOf(write('a', sealed(1)), write('b', sealed(2)), write('c', sealed(3))));
    for (const [key, value] of Object.entries({ a: sealed(1), b: sealed(2, 7), c: sealed(9), other: sealed(1) }))
      facts.compare(key, value, 3);
    assert.deepEqual([facts.matches, facts.differences, [...facts.disputed]], [1, 2, [['b', 2]]]);
  });

  it('mark a cluster only by its mounts and by the ciphertext of its own records', () => {
    const facts = new CopyFacts(logOf());
    const mount = 'logical/01234567-0123-0123-0123-0123456789ab/';
    const keys = {
      [`${mount}k`]: null,
      [`x/${mount}`]: null,
      'core/mounts': sealed(1),
      'core/seal-config': Buffer.from('{"type":"shamir"}'),
      'sys/x': sealed(1),
      'core/auth': null,
    };
    for (const [key, value] of Object.entries(keys)) facts.noteKey(key, value);
    assert.deepEqual(
      Array.from(facts.marks, (mark) => mark.split(' ')[0]),
      [mount, 'core/mounts'],
    );
  });

  it('hold no configuration unless an entry is one', () => {
    const data = encodeConfiguration([{ id: 'a', address: 'a:1', suffrage: 0 }]);
    assert.equal(logOf(Buffer.from(data)).configuration, null);
  });

  it('leave out only what names the active node or is a part of a command', () => {
    assert.deepEqual(['core/lock', 'raftchunking/1', 'core/local-mounts', 'logical/core/lock'].map(isTransient), [
      true,
      true,
      false,
      false,
    ]);
    assert.deepEqual(
      [
        readKeyTerm('a', sealed(1, 0, 4)),
        readKeyTerm('namespaces/n/a', sealed(1, 0, 4)),
        readKeyTerm('a', Buffer.from('plain text')),
      ],
      [4, 0, 0],
    );
  });

  it('are reported as lost in few ranges that leave out no entry', () => {
    const show = (breaks: number[], unknownAfter: number | null) =>
      listLostEntries(
        breaks.map((from) => ({ from, to: from })),
        unknownAfter,
      ).map(({ by, from, to, risk }) => `${by} ${from}-${to ?? ''} ${risk}`);
    assert.deepEqual(
      [show([], null), show([3, 4, 6], 6), show([3], 4)],
      [[], ['entry 3-4 old', 'entry 6- old'], ['entry 3-3 old', 'entry 5- old']],
    );
    const many = show(
      Array.from({ length: 6000 }, (_, n) => 2 * n + 1),
      null,
    );
    assert.deepEqual([many.length, many.at(-1)], [5000, 'entry 9999-11999 old']);
  });

  it('are called safe from a later leader only if none that is used is in doubt', () => {
    const runs = [
      ['newest', 1, 9],
      ['loose', 10, 12, true],
      ['donor', 13, 14],
    ].map(([origin, first, last, isDoubted = false]) => ({ origin, first, last, isDoubted }));
    const [doubted, safe, none] = [11, 12, 14].map((after) => describeFoundEntries(runs as never, after).join(' '));
    assert.match(
      doubted!,
      /1 entry from loose pages.*2 entries from the log of another member.*may have replaced 1 of them/,
    );
    assert.match(safe!, /no later leader/);
    assert.equal(none, '');
  });
});

describe('the losses of a described patchwork of Vault', () => {
  const VITAL = VITAL_RECORDS.map(({ key }) => write(key));
  const ENGINE = 'logical/m/01234567-0123-0123-0123-0123456789ab/';

  /** Only the log has rows. It begins with the vital records, and no copy proves the open keys. */
  async function findLosses(
    open: Span[],
    commands: (Buffer | null)[] = [],
    vital = VITAL,
    disputed: [string, number][] = [],
  ) {
    const logged = logOf(...commands, ...vital);
    const suppliers = [{ copy: null, facts: { disputed: new Map(disputed) } }];
    const patchwork = {
      base: logged.last,
      proven: [],
      open,
      slices: [],
      suppliers,
      refusals: [],
    } as unknown as Patchwork;
    const found = await findStateLosses({ patchwork, logged, progress: undefined });
    if ('reason' in found) return { doubts: [found.reason], losses: [] };
    const { keys, ranges, losses } = found;
    return {
      doubts: [
        ...keys.map(({ key, risk }) => `${key} ${risk}`),
        ...ranges.map(({ from, to, risk }) => `${from}..${to} ${risk}`),
      ],
      losses,
    };
  }
  const doubtsOf = async (...given: Parameters<typeof findLosses>) => (await findLosses(...given)).doubts;

  it('are none if every key is proven, or a single open key has its last write in the log', async () => {
    assert.deepEqual(await findLosses([]), { doubts: [], losses: [] });
    assert.deepEqual(await findLosses([spanOfKey('x/a')], [write('x/a')]), { doubts: [], losses: [] });
  });

  it('cover each open span with bounds that can be printed, and are no narrower for it', async () => {
    assert.deepEqual(
      await doubtsOf([{ from: '', to: 'a' }, spanOfKey('x/a'), spanOfPrefix('y/'), { from: 'z\0', to: END }]),
      ['null..a missing', 'x/a..x/a  missing', 'y/..y0 missing', 'z..null missing'],
    );
    assert.deepEqual(await doubtsOf([{ from: 'x/a', to: 'x/c' }], [write('x/a')]), ['x/a..x/c missing']);
  });

  it('name a key whose last known write is before a lost entry, or may be damaged in the log', async () => {
    assert.deepEqual(await doubtsOf([spanOfPrefix('x/')], [write('x/b'), write('x/a', null), null]), [
      'x/a missing',
      'x/b old',
      'x/..x0 old',
    ]);
    const disputed = (index: number) => doubtsOf([], [write('x/a'), write('x/a')], VITAL, [['x/a', index]]);
    assert.deepEqual([await disputed(2), await disputed(1)], [['x/a damaged'], []]);
  });

  it('leave out a token that may have been revoked, and say so', async () => {
    const { doubts, losses } = await findLosses([spanOfKey('sys/token/id/t')], [write('sys/token/id/t'), null]);
    assert.deepEqual(
      [doubts, losses.map((sentence) => sentence.slice(0, 18))],
      [['sys/token/id/t missing'], ['Tokens may be lost']],
    );
  });

  for (const [key, sentence, hidden] of [
    ['core/local-mounts', /^The mount table/, 'logical/..logical0'],
    ['core/auth', /^The table of auth methods/, 'auth/..auth0'],
    ['core/local-auth', /^The table of auth methods/, 'auth/..auth0'],
    ['core/audit', /^The table of audit devices/],
    ['core/local-audit', /^The table of audit devices/],
    ['sys/token/salt', /^Tokens/],
    ['sys/policy/p', /^Policies/],
    ['auth/m/user', /^Users, roles/],
    ['sys/expire/id/l', /^Leases/],
    [`${ENGINE}salt`, /^A KV engine/, `${ENGINE}..${ENGINE.slice(0, -1)}0`],
    [`${ENGINE}policy/metadata`, /^A KV engine/, `${ENGINE}..${ENGINE.slice(0, -1)}0`],
  ] as const)
    it(`say what it means if ${key} is lost`, async () => {
      const { doubts, losses } = await findLosses([spanOfKey(key)]);
      assert.deepEqual(
        doubts.filter((doubt) => !doubt.startsWith(key)),
        hidden === undefined ? [] : [`${hidden} missing`],
      );
      assert.equal(losses.length, 1);
      assert.match(losses[0]!, sentence);
    });

  it('say nothing about a record in an open span that the log has supplied', async () => {
    const open = [{ from: 'core/aud', to: 'core/aue' }];
    const counts = [[write('core/audit')], [write('core/audit', null)], [write('core/audit'), null]].map(
      async (commands) => (await findLosses(open, commands)).losses.length,
    );
    assert.deepEqual(await Promise.all(counts), [0, 1, 1]);
  });

  it('are hopeless if a vital record may be lost, and without the keyring in any case', async () => {
    for (const [n, { key, reason }] of VITAL_RECORDS.entries()) {
      const others = VITAL.filter((_, at) => at !== n);
      assert.deepEqual(await doubtsOf([spanOfKey(key)], [], others), [reason]);
      assert.deepEqual(await doubtsOf([], [], others), n === 0 ? [reason] : []);
      const { losses } = await findLosses([spanOfKey(key)], [write(key), null], others);
      assert.match(losses.join(), /^The (keyring or the records of the seal|mount table) may be old/);
    }
  });

  it('accept the mounts of OpenBao, which has a record for each, as the mount table', async () => {
    const others = VITAL.slice(0, -1);
    assert.deepEqual(await doubtsOf([spanOfKey('core/mounts/b')], [write('core/mounts/a')], others), [
      'core/mounts/b..core/mounts/b  missing',
      'logical/..logical0 missing',
    ]);
  });

  it('cover the spans and keys that are too many to list by one range each', async () => {
    const keys = Array.from({ length: 10_002 }, (_, n) => `x/${10_000 + n}`);
    const spans = await doubtsOf(keys.slice(0, 5002).map(spanOfKey));
    assert.deepEqual([spans.length, spans.at(-1)], [5000, 'x/14999..x/15001  old']);
    const named = await doubtsOf(
      [],
      [Buffer.concat(keys.map((key) => write(key)))],
      VITAL,
      keys.map((key) => [key, 1]),
    );
    assert.deepEqual(named.slice(-2), ['x/19999 damaged', 'x/20000..x/20001  old']);
  });

  it('are not worked out from a log that has changed since it was read', async () => {
    const logged = logOf(...VITAL);
    Object.assign(logged.log, { entries: () => [] });
    const patchwork = { base: logged.last, proven: [], open: [], slices: [], suppliers: [], refusals: [] };
    await assert.rejects(findStateLosses({ patchwork, logged, progress: undefined }), /no longer holds its value/);
  });

  it('withhold only unproven rows that grant access, and leases that may be damaged', () => {
    const withheldAt = (key: string): string =>
      ([null, 'old', 'damaged'] as const).map((risk) => Number(isWithheld({ key, risk } as never))).join('');
    for (const prefix of ['', 'namespaces/ns1/']) {
      const grants = [
        'sys/token/id/t',
        'sys/token/accessor/t',
        'sys/token/parent/t',
        'sys/token/roles/r',
        'sys/policy/p',
        'auth/mount/user',
        'auth/mount/salt/x',
      ];
      for (const key of grants) assert.equal(withheldAt(prefix + key), '011', key);
      assert.equal(withheldAt(`${prefix}sys/expire/id/l`), '001');
      for (const key of ['auth/mount/salt', 'sys/token/salt', 'logical/m/sys/policy/p', 'logical/namespaces/n/x'])
        assert.equal(withheldAt(prefix + key), '000', key);
    }
  });
});
