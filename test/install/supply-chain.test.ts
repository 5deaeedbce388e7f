import assert from 'node:assert/strict';
import path from 'node:path';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';

const load = () => import(path.join(ROOT, 'scripts/shipped-packages.mjs'));

describe('the supply chain', function () {
  this.timeout(120_000);

  it('lists what is bundled or installed, and no development tool', async () => {
    ensureBuilt();
    const names = (await load()).shippedBom(ROOT).components.map(({ name }: { name: string }) => name);
    const listed = ['lmdb', '@grpc/grpc-js', 'jose', 'mocha', 'esbuild'].filter((name) => names.includes(name));
    assert.deepEqual(listed, ['lmdb', '@grpc/grpc-js', 'jose']);
  });

  it('refuses copyleft and missing licences', async () => {
    const { isAllowed } = await load();
    const cases = [[{ license: { id: 'MIT' } }], [{ expression: '(MIT AND GPL-3.0-only)' }], []];
    assert.deepEqual(
      cases.map((licenses) => isAllowed({ licenses })),
      [true, false, false],
    );
  });

  it('never takes a failed audit for a clean one, and counts shipped packages only', async () => {
    const { auditOf } = await load();
    const shipped = new Set(['node_modules/a']);
    for (const output of ['', '{"message":"405"}']) assert.equal(auditOf(output, shipped).advisories, null);
    const of = (name: string) => ({ nodes: [`node_modules/${name}`], via: ['other', { name }] });
    assert.deepEqual(auditOf(JSON.stringify({ vulnerabilities: { a: of('a'), b: of('b') } }), shipped).advisories, [
      { name: 'a' },
    ]);
  });
});
