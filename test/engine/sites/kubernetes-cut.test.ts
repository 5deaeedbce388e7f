import assert from 'node:assert/strict';
import { productNamed } from '../../../src/engine/products/index.ts';
import { findForeignPods, findOpeningPolicies } from '../../../src/engine/sites/kubernetes/cut-policies.ts';
import type { Labels, NetworkPolicy, Pod, StatefulSet } from '../../../src/engine/sites/kubernetes/objects.ts';

const LABELS = { app: 'vault', component: 'server' };
const SET: StatefulSet = {
  metadata: { name: 'vault' },
  spec: { selector: { matchLabels: LABELS }, template: { spec: { containers: [] } } },
};

describe('other policies beside the cut of a StatefulSet', () => {
  const own = { podSelector: { matchLabels: LABELS } };
  const dns = { protocol: 'UDP', port: 53 };
  const where = (key: string, operator: string, ...values: string[]) => ({
    matchExpressions: [{ key, operator, values }],
  });
  const cases: [string, Partial<NetworkPolicy['spec']>, boolean][] = [
    ['denies everything', {}, false],
    ['allows everything', { egress: [{}] }, true],
    ['lets every namespace in', { ingress: [{ from: [{ namespaceSelector: {} }] }] }, true],
    ['lets the servers reach each other', { ingress: [{ from: [own] }], egress: [{ to: [own] }] }, false],
    ['allows the same labels in other namespaces', { egress: [{ to: [{ ...own, namespaceSelector: {} }] }] }, true],
    ['allows the whole namespace', { egress: [{ to: [own, { podSelector: {} }] }] }, true],
    ['allows a network', { egress: [{ to: [{ ipBlock: { cidr: '192.0.2.0/24' } }] }] }, true],
    ['allows DNS', { egress: [{ ports: [dns] }] }, false],
    ['allows a range that begins with the port of DNS', { egress: [{ ports: [{ ...dns, endPort: 9000 }] }] }, true],
    ['has a rule for a direction that it does not cover', { policyTypes: ['Ingress'], egress: [{}] }, false],
    ['selects other pods', { podSelector: { matchLabels: { app: 'web' } }, egress: [{}] }, false],
    ['selects all but the servers', { podSelector: where('app', 'NotIn', 'vault'), egress: [{}] }, false],
    ['selects pods without a label', { podSelector: where('team', 'DoesNotExist'), egress: [{}] }, true],
    ['selects a server once it leads', { podSelector: where('vault-active', 'In', 'true'), egress: [{}] }, true],
  ];
  for (const [name, spec, opens] of cases)
    it(`one that ${name} ${opens ? 'opens it' : 'is harmless'}`, () => {
      const servers = [{ made: LABELS, now: { ...LABELS, 'vault-active': 'false' } }];
      const policy: NetworkPolicy = {
        metadata: { name: 'other' },
        spec: { podSelector: {}, policyTypes: ['Ingress', 'Egress'], ...spec },
      };
      assert.deepEqual(findOpeningPolicies(SET, servers, [policy]), opens ? ['other'] : []);
    });

  it('counts a label that an empty server has not given itself yet', () => {
    const spec = { podSelector: where('vault-active', 'In', 'true'), policyTypes: ['Egress'], egress: [{}] };
    const policies = [{ metadata: { name: 'other' }, spec }] as NetworkPolicy[];
    const { ownLabels } = productNamed('vault').recovery.copy;
    assert.deepEqual(findOpeningPolicies(SET, [{ made: LABELS, now: LABELS }], policies, ownLabels), ['other']);
  });
});

describe('foreign pods in the cut of a StatefulSet', () => {
  it('are those that its selector matches, that are not its own and have not ended', () => {
    const pod = (name: string, labels: Labels, phase = 'Running'): Pod => ({
      metadata: { name, labels },
      spec: { containers: [] },
      status: { phase },
    });
    const pods = [
      pod('vault-0', LABELS),
      pod('vault-old-0', LABELS),
      pod('job', LABELS, 'Succeeded'),
      pod('injector', { app: 'vault' }),
    ];
    assert.deepEqual(findForeignPods(SET, pods), ['vault-old-0']);
  });
});
