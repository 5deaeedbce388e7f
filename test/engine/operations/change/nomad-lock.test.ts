import assert from 'node:assert/strict';
import type { LiveCluster } from '../../../../src/engine/live/cluster.ts';
import { Change } from '../../../../src/engine/operations/change/change.ts';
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
  const request = { command: 'upgrade run', kind: 'upgrade', hosts: [], lock: 'optional' } as const;
  for (const [why, status, body, reason] of [
    ['the token is too narrow', 403, 'Permission denied', /Permission denied/],
    ['the release has none', 404, 'Invalid URL', /no place for a key/],
    ['a server is too old', 500, 'all servers must be running version 1.4.0 or later to apply variables', /no place/],
  ] as const)
    it(`is refused a restart if ${why}, unless that is overridden`, async () => {
      const cluster = answering(status, body);
      const refused = Change.during({ ...request, needsLock: true }, cluster, () => assert.fail('it has begun'));
      await assert.rejects(refused, { rule: 'no-lock', message: reason });
      const warnings: string[] = [];
      await Change.during({ ...request, warn: (text) => warnings.push(text) }, cluster, (change) =>
        change.confirmLock(true),
      );
      assert.match(warnings.join(), /^The cluster is not locked/);
    });
});
