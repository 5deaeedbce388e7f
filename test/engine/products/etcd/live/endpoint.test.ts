import assert from 'node:assert/strict';
import { parseEtcdEndpoint } from '../../../../../src/engine/products/etcd/live/etcd-client.ts';
import { UsageError } from '../../../../../src/engine/errors.ts';

describe('endpoints of etcd', () => {
  it('are host and port, a URL, or a socket', () => {
    const parsed = (text: string): unknown[] => {
      const { authority, isSecure } = parseEtcdEndpoint(text);
      return [authority, isSecure];
    };
    assert.deepEqual(parsed('10.0.0.11:2379'), ['10.0.0.11:2379', null]);
    assert.deepEqual(parsed('https://[::1]:2379/'), ['[::1]:2379', true]);
    assert.deepEqual(parsed('unix:///run/etcd.sock'), ['unix:/run/etcd.sock', false]);
    for (const text of ['unix://', 'unix://run/etcd.sock', '10.0.0.11', 'ftp://a:1'])
      assert.throws(() => parseEtcdEndpoint(text), UsageError, text);
  });
});
