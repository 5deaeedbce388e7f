import assert from 'node:assert/strict';
import fs from 'node:fs';
import { productNamed } from '../../../../../src/engine/products/index.ts';
import { layLoggedMember, noisePut } from '../../../../helpers/etcd-logged-member.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('a made store of Kubernetes', () => {
  it('counts as founded anew only while it holds nothing but what Kubernetes creates by itself', async () => {
    const judge = async (...keys: string[]) => {
      const puts = keys.map((key) => noisePut(`/registry/${key}`, 8));
      const member = layLoggedMember(temporaryDirectory('kubernetes-'), [], puts);
      const verdict = await productNamed('etcd').recovery.holdsOnlyDefaults?.(member);
      fs.rmSync(member, { recursive: true });
      return verdict;
    };
    const defaults = ['namespaces/default', 'clusterroles/system:node', 'leases/kube-node-lease/cp-1'];
    assert.equal(await judge(...defaults), true);
    assert.equal(await judge(...defaults, 'configmaps/kube-system/kubeadm-config'), false);
  });
});
