import assert from 'node:assert/strict';
import { compareVersions } from '../../../../src/engine/model/version.ts';
import {
  checkVersionChange,
  isTargetVersion,
  judgeWayBack,
} from '../../../../src/engine/workflows/upgrade/version-rules.ts';

const rules = (...step: Parameters<typeof checkVersionChange>): string[] =>
  checkVersionChange(...step).map(({ rule }) => rule);

describe('steps between versions', () => {
  it('compares by numbers, whatever servers put around them', () => {
    assert.ok(compareVersions('3.5.9', '3.5.16') < 0);
    assert.equal(compareVersions('v1.8.7', '1.8.7+ent'), 0);
  });

  it('etcd goes one minor at a time, from patch levels that are safe', () => {
    assert.deepEqual(rules('etcd', '3.4.23', '3.5.16'), []);
    assert.deepEqual(rules('etcd', '3.3.25', '3.5.16'), ['version-skipped']);
    assert.deepEqual(rules('etcd', '3.5.30', '3.6.12'), ['patch-too-old']);
    assert.deepEqual(rules('etcd', '3.5.32', '3.6.12'), []);
    assert.deepEqual(rules('etcd', '3.6.4', '3.5.32'), ['version-older']);
    assert.deepEqual(rules('etcd', '3.5.30', '3.5.16'), []);
    assert.deepEqual(rules('etcd', '3.4.23', '3.5.1'), ['bad-release']);
  });

  it('etcd goes back from 3.6 by one minor, once its data has the older form', () => {
    assert.match(checkVersionChange('etcd', '3.6.4', '3.5.32')[0]?.hint ?? '', /etcdctl downgrade enable 3\.5/);
    assert.deepEqual(rules('etcd', '3.6.4', '3.5.32', '3.6.0'), ['version-older']);
    assert.deepEqual(rules('etcd', '3.6.4', '3.5.32', '3.5.0'), []);
    assert.deepEqual(rules('etcd', '3.7.0', '3.5.32', '3.5.0'), ['version-older']);
    assert.match(checkVersionChange('etcd', '3.5.16', '3.4.23', '3.4.0')[0]?.hint ?? '', /restore a snapshot/);
  });

  it('Consul and Nomad go two, and further where a guide describes it', () => {
    assert.deepEqual(rules('consul', '1.15.4', '1.17.1'), []);
    assert.deepEqual(rules('consul', '1.8.7', '1.12.0'), ['version-skipped']);
    assert.deepEqual(rules('consul', '1.8.7', '1.10.12'), []);
    assert.deepEqual(rules('nomad', '1.7.2', '1.9.2'), ['bad-release']);
    assert.deepEqual(rules('vault', '1.3.10', '1.21.4'), []);
  });

  it('counts the lines that were released, across a new major version', () => {
    for (const step of [
      ['nomad', '1.11.3', '2.0.5'],
      ['nomad', '0.12.9', '1.1.0'],
      ['consul', '1.21.7', '2.0.1'],
      ['consul', '2.0.4', '2.1.1'],
      ['nomad', '1.11.3', '2.1.1'],
    ] as const)
      assert.deepEqual(rules(step[0], step[1], step[2]), []);
    assert.equal(checkVersionChange('consul', '1.20.6', '2.0.1')[0]?.hint, 'Upgrade to 1.22 first');
    assert.equal(checkVersionChange('consul', '1.21.7', '2.1.1')[0]?.hint, 'Upgrade to 2.0 first');
    assert.equal(checkVersionChange('nomad', '1.9.7', '2.0.5')[0]?.hint, 'Upgrade to 1.11 first');
  });

  it('lets Consul Enterprise go from one long-term line to the next', () => {
    assert.deepEqual(rules('consul', '1.18.12', '1.21.7+ent'), []);
    assert.match(checkVersionChange('consul', '1.18.12', '1.21.7')[0]?.hint ?? '', /--to 1\.21\.7\+ent/);
    assert.deepEqual(rules('consul', '1.15.9', '1.21.7+ent'), ['version-skipped']);
    assert.deepEqual(rules('consul', '1.17.3', '1.20.1+ent'), ['version-skipped']);
  });

  it('leaves a release that it does not know to the operator, unless known lines are skipped', () => {
    const lifts = (...step: Parameters<typeof checkVersionChange>) =>
      checkVersionChange(...step).map(({ canLift }) => canLift);
    assert.deepEqual(lifts('etcd', '3.7.1', '3.8.0'), [true]);
    assert.deepEqual(lifts('nomad', '2.3.1', '3.0.0'), [true]);
    assert.deepEqual(lifts('etcd', '3.6.14', '3.8.0'), [false]);
    assert.deepEqual(lifts('etcd', '3.8.0', '3.8.2'), []);
  });

  it('puts candidates before their release, and ignores editions', () => {
    const ordered = ['1.9.9', '2.0.0-alpha.2', '2.0.0-beta1', '2.0.0-rc.2', '2.0.0-rc.10+ent', '2.0.0'];
    assert.deepEqual(ordered.toReversed().toSorted(compareVersions), ordered);
    assert.deepEqual(rules('nomad', '2.0.0', '2.0.0-rc.1'), ['version-older']);
    assert.deepEqual(rules('nomad', '1.8.4+ent', '1.9.2+ent'), ['bad-release']);
    assert.deepEqual(rules('consul', '1.8.7', '1.10.12+ent'), []);
    assert.equal(isTargetVersion('2.0.0-rc.1', { kind: 'nomad', from: '2.0.0-rc.1', to: '2.0.0' }), false);
    assert.equal(isTargetVersion('2.0.0', { kind: 'consul', from: '1.22.3', to: '2.0.0-rc1+ent' }), true);
  });

  it('says until when the old version can come back', () => {
    assert.match(judgeWayBack('etcd', '3.4.23', '3.5.16', 2, 3).explanation, /^open until every member runs 3\.5/);
    assert.match(judgeWayBack('etcd', '3.4.23', '3.5.16', 3, 3).explanation, /^closed/);
    assert.match(judgeWayBack('etcd', '3.5.9', '3.5.16', 3, 3).explanation, /^open: install 3\.5\.9 again/);
    assert.match(judgeWayBack('etcd', '3.5.33', '3.6.14', 2, 3).explanation, /^open: install 3\.5\.33 again/);
    assert.match(judgeWayBack('etcd', '3.5.33', '3.6.14', 3, 3).explanation, /^open: etcdctl downgrade enable 3\.5/);
    assert.match(
      judgeWayBack('consul', '1.15.4', '1.17.1', 1, 3).explanation,
      /^open until an upgraded server has led/,
    );
    assert.match(judgeWayBack('consul', '1.15.4', '1.17.1', 3, 3).explanation, /^not promised/);
  });

  it('closes the way back only where a snapshot is the only way to the old version', () => {
    assert.equal(judgeWayBack('etcd', '3.4.23', '3.5.16', 3, 3).isClosed, true);
    assert.equal(judgeWayBack('vault', '1.15.4', '1.16.1', 3, 3).isClosed, true);
    assert.equal(judgeWayBack('etcd', '3.4.23', '3.5.16', 2, 3).isClosed, false);
    assert.equal(judgeWayBack('etcd', '3.5.33', '3.6.14', 3, 3).isClosed, false);
    assert.equal(judgeWayBack('vault', '1.15.4', '1.16.1', 2, 3).isClosed, false);
    assert.equal(judgeWayBack('consul', '1.15.4', '1.17.1', 3, 3).isClosed, false);
  });
});
