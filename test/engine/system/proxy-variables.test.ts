import assert from 'node:assert/strict';
import { findProxy } from '../../../src/engine/system/proxy-variables.ts';

const BOTH = { HTTPS_PROXY: 'http://proxy.test:3128', HTTP_PROXY: 'plain.test:8080' };

describe('the proxy variables', () => {
  it('choose by the scheme of the server, and prefer lower case', () => {
    assert.equal(findProxy('https://s3.test', BOTH)?.origin, 'http://proxy.test:3128');
    assert.equal(findProxy('http://s3.test', BOTH)?.origin, 'http://plain.test:8080');
    assert.equal(findProxy('https://s3.test', { ...BOTH, https_proxy: 'low.test' })?.variable, 'https_proxy');
    assert.equal(findProxy('https://s3.test', { HTTP_PROXY: 'plain.test', https_proxy: '' }), null);
  });

  it('never apply to loopback or to a metadata service', () => {
    for (const host of ['localhost', 's3.localhost', '127.0.0.2', '[::1]', '169.254.169.254', '[fd00:ec2::254]'])
      assert.equal(findProxy(`http://${host}:9000`, BOTH), null, host);
  });

  const cases: [noProxy: string, exempt: string, proxied: string | null][] = [
    ['*', 's3.test', null],
    ['a.test, S3.test', 'bucket.s3.test', 'my-s3.test'],
    ['.s3.test', 's3.test.', 'test'],
    ['*.s3.test,', 'bucket.s3.test', 's3.test.other'],
    ['s3.test:443', 's3.test', 's3.test:9000'],
    ['10.0.0.0/8,10.0.0.0/99,11.0.0.0/', '10.1.2.3:9000', '11.1.2.3'],
    ['10.1.2.3:9000,2.4', '10.1.2.3:9000', '10.1.2.4:9000'],
    ['fd12::/16 [2001:db8::1]:443', '[2001:db8::1]', '[fd13::1]'],
  ];
  for (const [NO_PROXY, exempt, proxied] of cases)
    it(`exempt ${exempt} with NO_PROXY=${NO_PROXY}`, () => {
      assert.equal(findProxy(`https://${exempt}`, { ...BOTH, NO_PROXY }), null);
      if (proxied !== null) assert.ok(findProxy(`https://${proxied}`, { ...BOTH, NO_PROXY }));
    });

  it('keep the login apart from what may be shown', () => {
    const find = (HTTPS_PROXY: string) => findProxy('https://s3.test', { HTTPS_PROXY });
    assert.deepEqual(find('http://me:p%40ss@proxy.test:3128/'), {
      variable: 'HTTPS_PROXY',
      host: 's3.test',
      exemptions: 'NO_PROXY',
      origin: 'http://proxy.test:3128',
      authorization: `Basic ${btoa('me:p@ss')}`,
    });
    assert.equal(find('http://me:1234/5@proxy.test')?.origin, null);
  });
});
