import assert from 'node:assert/strict';
import path from 'node:path';
import { ensureBuilt, ROOT, runJson } from '../helpers/cli.ts';
import { assertAnswer } from '../helpers/schema.ts';

// test/commands/json-reference.test.ts has more commands, and the streams.
describe('docs/schema.json', function () {
  this.timeout(60_000);
  before(ensureBuilt);

  for (const words of [
    ['version'],
    ['inspect', 'stores'],
    ['doctor', '--log', path.join(ROOT, 'fixtures/logs/etcd.txt')],
  ])
    it(`describes the answer of ${words.slice(0, 2).join(' ')}`, () => {
      const { envelope } = runJson(words);
      assert.notEqual(envelope.data, null);
      assertAnswer(envelope);
    });

  it('describes an error', () => {
    const { envelope } = runJson(['inspect', 'member']);
    assert.equal(envelope.error?.code, 'USAGE');
    assertAnswer(envelope);
  });

  it('rejects a field that is missing, unknown or of another type', () => {
    const { envelope } = runJson<object>(['version']);
    for (const change of [{ version: undefined }, { colour: 'red' }, { version: 5 }]) {
      const changed = { ...envelope, data: { ...envelope.data, ...change } };
      assert.throws(() => assertAnswer(changed), /version|colour/);
    }
  });
});
