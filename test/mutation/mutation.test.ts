import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { AREA_NAMES, type AreaName, AREAS, listSources, listTests } from './areas.ts';
import { type Coverage, planTrial } from './plan.ts';
import { drawSample, isWording, type Mutant, nameMutants } from './sample.ts';
import { parseHarmless, renderSummary } from './verdicts.ts';

const ROOT = path.resolve(import.meta.dirname, '../..');

/** Replaces a text on every line that has it. */
function mutate(source: string, text: string, replacement = 'true', area: AreaName = 'cluster'): Mutant[] {
  const changes = source.split('\n').flatMap((content, line) => {
    const column = content.indexOf(text);
    return column < 0
      ? []
      : { location: { start: { line, column }, end: { line, column: column + text.length } }, replacement };
  });
  return nameMutants(area, `${area}.ts`, source, changes);
}

const idsOf = (mutants: readonly Mutant[]): string[] => mutants.map(({ id }) => id);

describe('mutation testing', () => {
  it('finds sources in each area, and a test file for each pattern', () => {
    for (const area of AREA_NAMES) {
      assert.notDeepEqual(listSources(ROOT, area), []);
      const tests = listTests(ROOT, area);
      for (const pattern of AREAS[area].tests)
        assert.ok(
          tests.some((file) => pattern.test(file)),
          `${pattern}`,
        );
    }
  });

  it('keeps the id of a mutant when its line moves, but not when it changes', () => {
    const [first] = mutate('if (a < b) stop();', 'a < b');
    const moved = mutate('start();\n  if (a < b) stop();\nif (a < b) stop();', 'a < b');
    assert.deepEqual([first!.original, moved[0]!.id], ['a < b', first!.id]);
    const others = [
      moved[1]!,
      ...mutate('if (a < b) go();', 'a < b'),
      ...mutate('if (a < b) stop();', 'a < b', 'false'),
    ];
    assert.equal(new Set(idsOf([first!, ...others])).size, 4);
  });

  it('leaves out emptied sentences, but not emptied names', () => {
    const texts = ["'it is lost'", '`${name} is lost`', "'proven'", '`${a ?? b}/${c}`'];
    assert.deepEqual(
      texts.map((text) => isWording(mutate(text, text, '""')[0]!)),
      [true, true, false, false],
    );
  });

  it('draws by seed and by weight, and keeps the others when one mutant goes', () => {
    const all = AREA_NAMES.flatMap((area) => mutate('x\n'.repeat(100), 'x', 'true', area));
    const sample = drawSample(all, 1, 42);
    assert.deepEqual(
      AREA_NAMES.map((name) => sample.filter(({ area }) => area === name).length),
      [20, 12, 10],
    );
    assert.notDeepEqual(idsOf(drawSample(all, 2, 42)), idsOf(sample));
    const later = drawSample(
      all.filter((mutant) => mutant !== sample[0]),
      1,
      42,
    );
    assert.equal(later.filter((mutant) => sample.includes(mutant)).length, 41);
    assert.equal(drawSample(all, 1, 1000).length, 300);
  });

  it('plans the tests that reach a mutant, the fastest first, for as long as there is time', () => {
    const covering = (file: string, hits: string[], times: Record<string, number>): Coverage => ({
      file,
      loadMs: 0,
      tests: Object.entries(times).map(([title, ms]) => ({ title, ms })),
      hits: new Map([['m', hits]]),
    });
    const coverage = [
      covering('a', ['suite'], { 'suite one': 50, 'suite two': 900, suites: 1 }),
      covering('b', [''], { any: 10 }),
    ];
    const steps = [
      { file: 'b', titles: ['any'] },
      { file: 'a', titles: ['suite one'] },
    ];
    assert.deepEqual(planTrial('m', coverage, 60), { steps, expectedMs: 60, leftOut: 1 });
    assert.deepEqual(planTrial('other', coverage, 60).steps, []);
  });

  it('accepts a harmless survivor only with a kind and a reason', () => {
    assert.deepEqual(parseHarmless('# note\n0123456789 a.ts cautious: It refuses.\n'), new Set(['0123456789']));
    assert.throws(() => parseHarmless('0123456789 a.ts cautious:'), /is not "id file kind: reason"/);
    assert.ok(parseHarmless(fs.readFileSync(path.join(import.meta.dirname, 'harmless.txt'), 'utf8')).size > 0);
  });

  it('counts only the survivors that are not judged as failures', () => {
    const verdicts = ['caught', 'caught', 'harmless', 'SURVIVED'] as const;
    assert.deepEqual(renderSummary(verdicts.map((verdict) => ({ mutant: { area: 'history' }, verdict }))), [
      'history: 4 tried, 2 caught (50%), 1 harmless, 1 not judged',
      'all: 4 tried, 2 caught (50%), 1 harmless, 1 not judged',
      '3 passed, 1 failed',
    ]);
  });
});
