// A batch of `kv restore` in which one write is denied, and a later one gets no answer. Stand-ins answer the calls.
import assert from 'node:assert/strict';
import { RefusedError } from '../../../src/engine/errors.ts';
import { OutcomeUnknownError } from '../../../src/engine/live/failures.ts';
import { CallError } from '../../../src/engine/model/calls.ts';
import { changeIf } from '../../../src/engine/products/embedded/live/key-changes.ts';
import { ConsulKv } from '../../../src/engine/products/hashicorp/live/consul-kv.ts';
import { NomadObjects } from '../../../src/engine/products/hashicorp/live/nomad-objects.ts';
import { VaultObjects } from '../../../src/engine/products/hashicorp/live/vault-objects.ts';

describe('writes that are under way together', () => {
  const options = { timeoutMs: 1000 };
  const lost = new OutcomeUnknownError('no answer', '');
  const changes = (prefix: string, count = 2) =>
    Array.from({ length: count }, (_, n) => ({ key: Buffer.from(prefix + n), revision: 0, value: Buffer.from('{}') }));

  function denyFirst(later: Error): any {
    let calls = 0;
    return async () => {
      const error = calls++ === 0 ? new RefusedError('not-authorized', 'denied', '') : later;
      await new Promise(setImmediate);
      throw error;
    };
  }

  it('fail with the unknown outcome for Consul', () =>
    assert.rejects(new ConsulKv(denyFirst(lost)).changeIf(changes('app/', 100), options), lost));

  it('fail with the unknown outcome for Nomad', () =>
    assert.rejects(new NomadObjects(denyFirst(lost), null).changeIf(changes('variable default/')), lost));

  it('fail with the unknown outcome for Vault', () => {
    const objects = Object.assign(new VaultObjects(null as any, null as any), { change: denyFirst(lost) });
    return assert.rejects((objects as VaultObjects).changeIf(changes('secret/')), lost);
  });

  it('fail with the unknown outcome for the embedded engine', () => {
    const unknown = new CallError('unknown', 'timeout', 'no answer');
    return assert.rejects(changeIf({ cas: denyFirst(unknown) } as any, changes('app/'), options), unknown);
  });
});
