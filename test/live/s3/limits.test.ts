import assert from 'node:assert/strict';
import { EXIT } from '../../../src/engine/errors.ts';
import type { Fault } from '../../helpers/faulty-proxy.ts';
import { failure, putAll, read, useMinio } from './bench.ts';

describe('the errors of a bucket with limits', () => {
  const bench = useMinio({ MINIO_API_OBJECT_MAX_VERSIONS: '3' });

  it('name an object that has too many versions', async () => {
    await bench.minio.ask('PUT', '/versions');
    const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    await bench.minio.ask('PUT', '/versions?versioning', versioning);
    const error = await failure(putAll(bench.open({}, 'versions'), Array(5).fill('a')), EXIT.unreachable);
    assert.match(error.message, /a has as many versions as the bucket allows \(MaxVersionsExceeded/);
    assert.match(error.hint, /noncurrent versions/);
  });

  it('do not take an archived object for a missing right', async () => {
    bench.proxy.on(/^GET/, (exchange) => exchange.reject(403, 'InvalidObjectState'));
    const error = await failure(read(bench.open(), 'snapshots/1'), EXIT.unreachable);
    assert.match(error.message, /snapshots\/1 is archived/);
    assert.equal(bench.proxy.seen.length, 1);
  });

  it('list an object as archived until it has been brought back', async () => {
    await putAll(bench.direct, ['log/cold', 'log/thawed', 'log/thawing']);
    let knowsRestores = true;
    const answerAsGlacier: Fault = async (exchange) => {
      const isAsked = exchange.request.headers['x-amz-optional-object-attributes'] === 'RestoreStatus';
      if (isAsked && !knowsRestores) return exchange.reject(501, 'NotImplemented');
      const reply = await exchange.forward();
      const status = (key: string, end: string) =>
        `${key}<RestoreStatus><IsRestoreInProgress>${end === 'ing'}</IsRestoreInProgress></RestoreStatus>`;
      const cold = String(reply.body).replaceAll('STANDARD', 'GLACIER');
      exchange.send({ ...reply, body: isAsked ? cold.replaceAll(/thaw(ed|ing)<\/Key>/g, status) : cold });
    };
    const listArchived = async () => {
      const names: string[] = [];
      for await (const { name, isArchived } of bench.open().list('log')) if (isArchived) names.push(name);
      return names;
    };
    assert.deepEqual([await listArchived(), bench.proxy.seen.length], [[], 1]);
    bench.proxy.on(/list-type/, answerAsGlacier, Infinity);
    assert.deepEqual(await listArchived(), ['log/cold', 'log/thawing']);
    knowsRestores = false;
    assert.equal((await listArchived()).length, 3);
  });

  for (const [status, code] of [
    [403, 'RetentionPolicyNotMet'],
    [409, 'ObjectLockedByBucketPolicy'],
  ] as const)
    it(`explain ${code}`, async () => {
      bench.proxy.on(/./, (exchange) => exchange.reject(status, code), Infinity);
      assert.match(
        (await failure(putAll(bench.open(), ['a']), EXIT.refused)).message,
        /retains a, and forbids replacing/,
      );
      assert.match((await failure(bench.open().remove(['a', 'b']), EXIT.refused)).message, /forbids deleting/);
    });

  it('point to other credentials if a removal is denied', async () => {
    bench.proxy.on(/./, (exchange) => exchange.reject(403, 'AccessDenied'), Infinity);
    assert.match((await failure(bench.open().remove(['a', 'b']), EXIT.refused)).hint, /may not delete/);
  });
});
