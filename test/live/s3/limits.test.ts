import assert from 'node:assert/strict';
import { EXIT } from '../../../src/engine/errors.ts';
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
