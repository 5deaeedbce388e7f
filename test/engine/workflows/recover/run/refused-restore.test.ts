import assert from 'node:assert/strict';
import { observed, unknown } from '../../../../../src/engine/cluster/fact.ts';
import type { ClusterView } from '../../../../../src/engine/cluster/view.ts';
import { RefusedError, UnreadableError } from '../../../../../src/engine/errors.ts';
import { findObstacleToRun, forecastUnasked } from '../../../../../src/engine/workflows/recover/run/refused-restore.ts';

const denial = new RefusedError('not-authorized', 'ACL not found', 'Give a token');
const refusing = (name: string) => ({ name, cluster: unknown('refused'), denial });
const viewOf = (...hosts: object[]) => ({ hosts, failures: [] }) as ClusterView<unknown>;
const NEW = viewOf(refusing('a'), refusing('b'));
const RESTORE = { snapshot: 'a.snap', isRebuilt: false };

describe('a restore over servers that refuse the credentials, in a made-up view', () => {
  it('is refused, with the flag that gives up their data', () => {
    for (const replace of [[], ['a']])
      assert.match(findObstacleToRun(NEW, { ...RESTORE, replace })!.hint, /add --replace a,b$/);
  });

  it('goes on if every host is replaced, and says what is unknown', () => {
    assert.equal(findObstacleToRun(NEW, { ...RESTORE, replace: ['a', 'b'] }), undefined);
    assert.match(forecastUnasked(NEW).warnings!.join(' '), /not known what their cluster holds.*Secret/);
    assert.deepEqual(forecastUnasked(viewOf({ name: 'a' })), {});
  });

  it('stays refused without a backup, after the rebuild, and beside a host that cannot be used', () => {
    const replace = ['a', 'b'];
    assert.equal(findObstacleToRun(NEW, { isRebuilt: false, replace }), denial);
    assert.equal(findObstacleToRun(NEW, { ...RESTORE, isRebuilt: true, replace }), denial);
    const failure = new UnreadableError('c', 'it has no settings', '');
    assert.equal(findObstacleToRun({ ...NEW, failures: [failure] }, { ...RESTORE, replace }), failure);
  });

  it('does not propose to replace a cluster that accepts the credentials on another host', () => {
    assert.equal(findObstacleToRun(viewOf(refusing('a'), { name: 'b', cluster: observed({}) }), RESTORE), denial);
  });
});
