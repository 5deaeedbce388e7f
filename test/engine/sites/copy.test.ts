import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { escapeBytes } from '../../../src/engine/sites/copy/keeper.ts';
import { planMemory } from '../../../src/engine/sites/copy/memory.ts';
import { copyPod, findGap } from '../../../src/engine/sites/copy/pod-spec.ts';

const MIB = 1024 ** 2;
const needs = { programs: ['vault'], fileBytes: 200 * MIB, memoryBytes: 300 * MIB };

describe('a copy beside a server', () => {
  it('gets every byte of a request through a line of the shell', () => {
    const bytes = Buffer.concat([Buffer.from(Array.from({ length: 256 }, (_, n) => n)), Buffer.from('\x001 \\c %s ')]);
    const input = `${escapeBytes(bytes)}\n`;
    assert.deepEqual(execFileSync('sh', ['-c', 'read -r text; printf %b "$text"'], { input }), bytes);
  });

  it('leaves a host a tenth of its memory, and at least 256 MiB', () => {
    const plan = (totalMib, availableMib) =>
      planMemory({ name: 'h', totalKib: totalMib * 1024, availableKib: availableMib * 1024 }, needs);
    assert.deepEqual([plan(1000, 756), plan(10_000, 1500)], [{ floorKib: 128 * 1024 }, { floorKib: 500 * 1024 }]);
    assert.deepEqual([plan(1000, 755).lacksRoom, plan(10_000, 1499).lacksRoom], [true, true]);
  });

  it("has a pod without the server's volumes, labels, variables, network and user root", () => {
    const container = {
      image: 'vault:1',
      env: [{ name: 'KEY', value: 'of production' }],
      volumeMounts: [
        { name: 'audit', mountPath: '/vault/audit' },
        { name: 'tls', mountPath: '/tls' },
      ],
    };
    const volumes = [
      { name: 'audit', persistentVolumeClaim: { claimName: 'of production' } },
      { name: 'tls', secret: { secretName: 'of production' } },
    ];
    const spec = { volumes, hostNetwork: true, nodeName: 'of production', securityContext: { runAsUser: 0 } };
    const pod = { metadata: { labels: { app: 'of production' } }, spec };
    const request = { name: 'copy', helperImage: 'busybox', pod, container, program: 'vault', needs };
    const made = copyPod(request, { directory: '/tmp/a', args: ['$(KEY)'] }, false);
    assert.doesNotMatch(JSON.stringify(made), /of production|hostNetwork|NET_ADMIN|"runAsUser":0/);
    const [{ command, volumeMounts }] = made.spec.containers;
    assert.deepEqual(command, ['vault', '$$(KEY)']);
    assert.deepEqual(
      volumeMounts.map(({ mountPath }) => mountPath),
      ['/tmp/a', '/vault/audit'],
    );
  });

  it('is not cut off by policies if another lets it out, or if it gets another network', () => {
    const pod = { metadata: { name: 'copy', labels: { 'raft-inspector/copy': 'copy' } }, spec: {} };
    const gapWith = (spec) => findGap(pod, [{ metadata: { name: 'other' }, spec: { podSelector: {}, ...spec } }]);
    assert.match(gapWith({ policyTypes: ['Egress'], egress: [{ to: [{ podSelector: {} }] }] }), /other/);
    assert.equal(gapWith({ policyTypes: ['Egress'], egress: [{ ports: [{ port: 53 }] }] }), null);
    assert.equal(gapWith({ policyTypes: ['Ingress', 'Egress'], ingress: [{}] }), null);
    assert.equal(gapWith({ policyTypes: ['Egress'], egress: [{}], podSelector: { matchLabels: { app: 'a' } } }), null);
    assert.match(findGap({ ...pod, spec: { hostNetwork: true } }, []), /no NetworkPolicy applies/);
  });
});
