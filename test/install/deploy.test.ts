import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { loadAll } from 'js-yaml';
import { parseNodeConfig } from '../../src/engine/raft/node/config.ts';
import { ROOT } from '../helpers/cli.ts';
import { programMissing, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('deploy/', () => {
  const manifests = loadAll(fs.readFileSync(path.join(ROOT, 'deploy/kubernetes/statefulset.yaml'), 'utf8'));
  const [configMap, , , { spec }] = JSON.parse(JSON.stringify(manifests));
  const [container] = spec.template.spec.containers;

  it('the configuration of the StatefulSet fits its pods and ports', () => {
    const config = parseNodeConfig('/raft/config/member.yaml', configMap.data['member.yaml'], 'raft-2');
    assert.equal(config.initialMembers.length, spec.replicas);
    assert.equal(config.advertise, `raft-2.${spec.serviceName}:${container.ports[0].containerPort}`);
    assert.equal(config.metrics?.listen, `0.0.0.0:${container.ports[1].containerPort}`);
  });

  it('a pod initialises only an empty volume, and only at the first start (echo stands in for the tool)', () => {
    const cwd = temporaryDirectory('raft-inspector-pod-');
    const script = container.command[2].replaceAll('/raft/', './').replaceAll('raft-inspector', 'echo');
    const calls = (FIRST_START: string) =>
      spawnSync('sh', ['-ec', script], {
        cwd,
        env: { ...process.env, POD: 'raft-0', FIRST_START },
        encoding: 'utf8',
      }).stdout.match(/init|start/g);
    try {
      fs.mkdirSync(path.join(cwd, 'own'));
      assert.deepEqual([calls('yes'), calls('')], [['init', 'start'], ['start']]);
      fs.mkdirSync(path.join(cwd, 'volume/data'), { recursive: true });
      assert.deepEqual(calls('yes'), ['start']);
    } finally {
      fs.rmSync(cwd, { recursive: true });
    }
  });

  it('systemd accepts the unit', function () {
    const missing = programMissing('systemd-analyze', '--version');
    if (missing !== null) skipWithout(this, missing);
    const unit = path.join(ROOT, 'deploy/systemd/raft-member.service');
    const { status, stderr } = spawnSync('systemd-analyze', ['verify', '--man=no', unit], { encoding: 'utf8' });
    assert.equal(status, 0, stderr);
    assert.doesNotMatch(stderr, /raft-member/);
  });
});
