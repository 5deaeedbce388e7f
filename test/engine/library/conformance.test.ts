import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createGzip, gunzipSync } from 'node:zlib';
import type { CommandPlace } from '../../../src/engine/library/index.ts';
import { conformance, type ConformanceSample } from '../../../src/engine/library/testing.ts';
import { add, decode, DOUBLE, DoublingTally, encode, encodeRow, StreamTally, SwitchedTally, Tally } from './tallies.ts';

const commands = [add('b'), add('ä', 2), add('b', 3), encode({ op: 'lock', key: 'b' })];
const queries = [encode({})];

type Change<T> = (machine: T) => Partial<T>;
const changed =
  <T extends object>(Kind: new () => T, change: Change<T>) =>
  (): T => {
    const machine = new Kind();
    return Object.assign(machine, change(machine));
  };

/** Adds something to the result of each valid command. */
const answering =
  (more: (place: CommandPlace, command: Uint8Array, last: CommandPlace) => unknown): Change<Tally> =>
  (machine) => {
    let last: CommandPlace | undefined;
    return {
      apply(command, place) {
        const result = String(Tally.prototype.apply.call(machine, command, place));
        if (result === '"bad"') return encode('bad');
        const extra = more(place, command, last ?? { ...place, index: place.index - 1 });
        last = place;
        return encode([result, extra]);
      },
    };
  };

function runTest(named: RegExp, sample: Pick<ConformanceSample, 'create' | 'previous'>): () => void | Promise<void> {
  return conformance({ commands, queries, ...sample }).find(({ name }) => named.test(name))!.run;
}

const WRONG: Record<string, [RegExp, Change<Tally>]> = {
  'reads the clock': [/equal results/, answering(() => Date().slice(0, 15))],
  'draws random numbers': [/equal results/, answering(() => Math.random())],
  'uses the local hour': [/equal results/, answering(({ timeMs }) => new Date(timeMs).getHours())],
  'uses the local year': [/equal results/, answering(({ timeMs }) => new Date(timeMs).getFullYear())],
  'uses the locale': [/equal results/, answering(({ timeMs }) => timeMs.toLocaleString())],
  'uses the process id': [/equal results/, answering(() => process.pid)],
  'throws when time goes back': [
    /equal results/,
    answering(({ timeMs }, _, last) => assert.ok(timeMs >= last.timeMs, 'time went back')),
  ],
  'expects every index': [/equal results/, answering(({ index }, _, last) => assert.equal(index, last.index + 1))],
  'trusts a nested field': [
    /broken/,
    answering((_, command) => (decode(command)['note'] as { tags: string[] } | undefined)?.tags.length),
  ],
  'returns text': [/tried with/, () => ({ apply: () => 'done' as never })],
  'saves no locks, which only the last command sets': [
    /goes on/,
    (machine) => ({ sorted: () => Tally.prototype.sorted.call(machine).map((row) => ({ ...row, isLocked: false })) }),
  ],
  'writes in a query': [
    /by a query/,
    (machine) => ({ query: () => machine.store({ key: 'asked', sum: 1, isLocked: false }) }),
  ],
  'keeps the buffer of a command': [
    /no hold/,
    (machine) => ({ apply: (command) => Object.assign(machine, { query: () => command }).query() }),
  ],
};

const WRONG_STREAMS: Record<string, [RegExp, Change<StreamTally>]> = {
  'streams its live state': [
    /as it was taken/,
    (machine) => ({ snapshotStream: () => ({ chunks: machine.write(machine.rows.values()) }) }),
  ],
  'changes the rows that it streams': [
    /as it was taken/,
    (machine) => ({
      store: (row) => Tally.prototype.store.call(machine, Object.assign(machine.rows.get(row.key) ?? {}, row)),
    }),
  ],
  'is a generator itself': [/goes on/, (machine) => ({ snapshotStream: () => machine.write([]) as never })],
  'expects whole lines': [
    /goes on/,
    (machine) => ({
      async restoreStream(source) {
        for await (const chunk of source) machine.load(Buffer.from(chunk).toString());
      },
    }),
  ],
  'does not read its source': [/goes on/, () => ({ restoreStream: async () => undefined })],
  'keeps its old rows': [
    /forgets/,
    (machine) => ({ restoreStream: async (source) => void machine.load(String(await buffer(source))) }),
  ],
};

const RIGHT: Record<string, ConformanceSample['create']> = {
  'returns buffers': () => new Tally(),
  streams: () => new StreamTally(),
  'uses its place, UTC and a fixed locale': changed(
    Tally,
    answering(({ index, timeMs }) => [index.toLocaleString('en-US'), new Date(timeMs).toISOString()]),
  ),
  'throws at a broken query': changed(Tally, (machine) => ({
    query: (request) => Tally.prototype.query.call(machine, encode(JSON.parse(Buffer.from(request).toString()))),
  })),
  "compresses with Node's streams": changed(StreamTally, (machine) => ({
    snapshotStream() {
      const chunks = Readable.from(machine.sorted().map(encodeRow)).pipe(createGzip());
      return { chunks, close: () => void chunks.destroy() };
    },
    restoreStream: async (source) => machine.restore(gunzipSync(await buffer(source))),
  })),
};

describe('library: the conformance suite', () => {
  for (const [what, create] of Object.entries(RIGHT))
    it(`passes a machine that ${what}, and puts the globals back`, async () => {
      const globals = () => [Date, process.env['TZ'], process.pid, new Date(0).toLocaleString()];
      const before = globals();
      await Promise.all(conformance({ create, commands, queries }).map(async ({ run }) => run()));
      assert.deepEqual(globals(), before);
    });

  for (const [what, [named, change]] of Object.entries(WRONG))
    it(`fails a machine that ${what}, at once if it returns buffers`, async () => {
      assert.throws(runTest(named, { create: changed(Tally, change) }), assert.AssertionError);
      const run = runTest(named, { create: changed<StreamTally>(StreamTally, change) });
      await assert.rejects(async () => run(), assert.AssertionError);
    });

  for (const [what, [named, change]] of Object.entries(WRONG_STREAMS))
    it(`fails a stream machine that ${what}`, async () => {
      const run = runTest(named, { create: changed(StreamTally, change) });
      await assert.rejects(async () => run(), /differs|generator|before the end|JSON/);
    });

  it('passes a new version only if it treats the old commands as before', async () => {
    const previous = { create: () => new Tally(), commands, queries };
    assert.throws(runTest(/previous/, { create: () => new DoublingTally(), previous }), /the new version differs/);
    await runTest(/previous/, { create: () => new StreamTally(), previous })();
    const sample = { create: () => new SwitchedTally(), commands: [add('a'), DOUBLE, ...commands], queries, previous };
    for (const { run } of conformance(sample)) await run();
  });
});
