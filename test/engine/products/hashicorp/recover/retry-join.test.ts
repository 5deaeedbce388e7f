import assert from 'node:assert/strict';
import { vaultRetryJoin } from '../../../../../src/engine/products/hashicorp/recover/outcome.ts';

describe('retry_join in a plan for Vault', () => {
  it('uses the endpoint and the CA of the plan, but no loopback address', () => {
    const join = (endpoint: string) => vaultRetryJoin('v1', { endpoints: [endpoint], cacert: '/ca.pem' })[0];
    assert.equal(
      join('a:31430'),
      'retry_join { leader_api_addr = "https://a:31430", leader_ca_cert_file = "/ca.pem" }',
    );
    assert.equal(join('http://127.0.0.1:8300'), 'retry_join { leader_api_addr = "http://v1:8300" }');
    assert.deepEqual(vaultRetryJoin('v1', null), ['retry_join { leader_api_addr = "https://v1:8200" }']);
  });
});
