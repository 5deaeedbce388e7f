import assert from 'node:assert/strict';
import { type Batch, BatchReader, type Cursor } from '../../src/engine/workflows/repository/shipping/batch.ts';
import { decodeEntries } from '../../src/engine/workflows/repository/segment.ts';

const DATA = Buffer.alloc(1 << 20);
const START: Cursor = { index: 0, term: 1, digest: null, isSnapshot: true };
const range = (to: number): number[] => Array.from({ length: to }, (_, at) => at + 1);

// Four entries fill a batch.
describe("a shipper's backlog", () => {
  /** A stand-in for a log with these terms. `change` is called with the number of each pass before it begins. */
  function open(
    terms: number[],
    { isUnchecked = false, heldBytes = undefined as number | undefined, endsAt = 0 } = {},
  ) {
    const log = terms.map((term, at) => ({ index: at + 1, term, kind: 'command', data: DATA }));
    const own = { log, reads: 0, passes: 0, change: (_pass: number): unknown => null, ship };
    function* entries(from: number) {
      own.change(++own.passes);
      for (const entry of log.filter(({ index }) => index >= from)) yield (own.reads++, entry);
    }
    const rules: any = { needsSnapshot: ({ index }: any) => index === endsAt, isUndecodable: () => false };
    async function ship(commit = { term: terms.at(-1)!, index: terms.length }) {
      await using reader = new BatchReader({ tail: { isUnchecked, entries } as any, rules, commit }, heldBytes);
      const indexes: number[] = [];
      let batch: Batch | string = await reader.read(START);
      for (; typeof batch !== 'string'; batch = await reader.read(batch.tip)) {
        for (const { index, data } of decodeEntries(batch.content)) indexes.push(DATA.equals(data) ? index : -index);
        if (batch.needsSnapshot || batch.tip.index === commit.index) return { indexes, end: 'done' };
      }
      return { indexes, end: batch };
    }
    return own;
  }
  const beforeElection = (count: number): number[] => [...Array(count - 1).fill(1), 2];

  for (const count of [10, 20])
    it(`of ${count} MB is read once, also after an election, and twice where memory does not hold it`, async () => {
      for (const [terms, options, most] of [
        [Array(count).fill(1), {}, count],
        [beforeElection(count), {}, count],
        [beforeElection(count), { heldBytes: 0 }, 2 * count],
        [beforeElection(count), { isUnchecked: true }, 2 * count],
      ] as const) {
        const member = open([...terms], options);
        assert.deepEqual(await member.ship(), { indexes: range(count), end: 'done' });
        assert.ok(member.reads <= most, `${member.reads} entries were read with ${JSON.stringify(options)}`);
      }
    });

  it('waits as a whole without an entry of the current term, and is given up if it has a gap before that', async () => {
    assert.deepEqual(await open(Array(10).fill(1)).ship({ term: 2, index: 11 }), { indexes: [], end: 'waiting' });
    assert.deepEqual(await open(beforeElection(10)).ship({ term: 2, index: 9 }), { indexes: [], end: 'waiting' });
    const member = open(beforeElection(10));
    member.log.splice(6, 1);
    assert.deepEqual(await member.ship(), { indexes: [], end: 'gap' });
  });

  it('is not covered by an earlier proof where it has changed since, even at the same positions', async () => {
    const member = open(beforeElection(10), { heldBytes: 0 });
    member.change = (pass) => pass === 2 && ((member.log[5]!.data = Buffer.alloc(1 << 20, 1)), member.log.pop());
    assert.deepEqual(await member.ship(), { indexes: range(4), end: 'waiting' });
  });

  it('needs the proof in both passes if the store has no checksums', async () => {
    const member = open(beforeElection(10), { isUnchecked: true });
    member.change = (pass) => pass === 2 && (member.log[9]!.term = 1);
    assert.deepEqual(await member.ship(), { indexes: [], end: 'waiting' });
  });

  it('ends with the entry that ends the history, and before an earlier term that follows the proof', async () => {
    assert.deepEqual(await open(beforeElection(10), { endsAt: 6 }).ship(), { indexes: range(6), end: 'done' });
    assert.deepEqual((await open([2, 2, 2, 2, 1, 1]).ship({ term: 2, index: 6 })).indexes, range(4));
  });
});
