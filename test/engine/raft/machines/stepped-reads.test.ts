import assert from 'node:assert/strict';
import fc from 'fast-check';
import { CONFIG } from '../../../../src/engine/raft/machines/config/config-program.ts';
import { REGISTRY } from '../../../../src/engine/raft/machines/registry/registry-program.ts';
import { spellingsOf } from '../../../../src/engine/raft/machines/registry/registry-reads.ts';
import { SteppedReads } from '../../../../src/engine/raft/machines/table/stepped-reads.ts';
import { JsonBench } from '../../../helpers/json-bench.ts';

describe('reads in steps', () => {
  it('gives each of many large reads every row once, and lets a small one pass them', async () => {
    const bench = new JsonBench(CONFIG);
    const keys = Array.from({ length: 20 }, (_, at) => `k${10 + at}`);
    for (const key of keys) await bench.do({ op: 'set', key, value: 'x'.repeat(500_000) });
    const reads = new SteppedReads(bench.machine.rows);
    const ended: string[][] = [];
    const list = (prefix: string) =>
      reads.run(async (steps) => {
        const found: string[] = [];
        for await (const { key } of steps.range(prefix)) found.push(key.slice(prefix.length));
        ended.push(found);
      });
    const large = Array.from({ length: 6 }, () => list('value/'));
    await Promise.all([...large, list('schema/')]);
    assert.deepEqual(ended, [[], ...large.map(() => keys)]);
    reads.close();
    await assert.rejects(list('value/'), { rule: 'stopping' });
  });

  it('finds every spelling of a service', async () => {
    const name = fc.string({ unit: fc.constantFrom('a', 'A', 'é', 'É', '/', '_'), minLength: 1, maxLength: 3 });
    await fc.assert(
      fc.asyncProperty(fc.array(name, { minLength: 30 }), name, async (names, wanted) => {
        const bench = new JsonBench(REGISTRY);
        for (const service of names) await bench.do({ op: 'register', service, id: service, address: '' });
        const found = await new SteppedReads(bench.machine.rows).run((steps) => spellingsOf(steps, 'default', wanted));
        const alike = names.filter((other) => other.toLowerCase() === wanted.toLowerCase());
        assert.deepEqual(new Set(found), new Set([wanted, ...alike]));
      }),
    );
  });
});
