import assert from 'node:assert/strict';
import type { LiveCluster } from '../../../../src/engine/live/cluster.ts';
import { whileLocked } from '../../../../src/engine/operations/change/connected-cluster.ts';
import { APIS } from '../../../../src/engine/products/hashicorp/live/api.ts';
import { toHttpFailure } from '../../../../src/engine/products/hashicorp/live/failures.ts';
import { NomadLock } from '../../../../src/engine/products/hashicorp/live/nomad-lock.ts';

/** A Nomad that gives one answer to every request for a variable. */
function answering(status: number, body: string): LiveCluster {
  const answer = { status, body, headers: {}, endpoint: 'http://nomad' };
  const store = new NomadLock(async (what, path, _request, effect, also) => {
    if (also?.includes(status)) return answer;
    throw toHttpFailure(answer, what, APIS.nomad, effect, { path });
  });
  return { kind: 'nomad', lockStore: () => store } as unknown as LiveCluster;
}

describe('a Nomad whose variables cannot hold the lock', () => {
  const request = { command: 'upgrade run', kind: 'upgrade', lock: 'optional' } as const;
  for (const [why, status, body, reason] of [
    ['the token is too narrow', 403, 'Permission denied', /Permission denied/],
    ['the release has none', 404, 'Invalid URL', /no place for a key/],
    ['a server is too old', 500, 'all servers must be running version 1.4.0 or later to apply variables', /no place/],
  ] as const)
    it(`is refused a restart if ${why}, unless that is overridden`, async () => {
      const warnings: string[] = [];
      const opened = {
        cluster: answering(status, body),
        hosts: null,
        isLab: true,
        warn: (text) => warnings.push(text),
      };
      const refused = whileLocked(opened, null, { ...request, needsLock: true }, () => assert.fail('it has begun'));
      await assert.rejects(refused, { rule: 'no-lock', message: reason });
      await whileLocked(opened, null, request, ({ change }) => change.confirmLock(true));
      assert.match(warnings.join(), /^The cluster is not locked/);
    });
});
