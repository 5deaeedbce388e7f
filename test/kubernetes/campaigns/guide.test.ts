import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { load } from 'js-yaml';
import { findCommand, GUIDE, Reader, readPage } from '../../helpers/manual.ts';
import { LIMITED_USER, useKubernetes, waitFor } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

const REFERENCE = 'docs/reference/kubernetes.md';
const ROLE = /```yaml\n([^`]*)/.exec(readPage(REFERENCE))![1]!;

describe('the guide for StatefulSets', function () {
  this.timeout(900_000);
  const bed = useKubernetes('vault');
  after(() => bed()?.removeWorkloads());

  it('brings Vault back with the commands and the Role that it shows', async () => {
    const { workload, directory } = await Operator.deploy(bed(), 'vault', { namespace: 'vault' });
    await bed().create([load(ROLE) as object], 'vault');
    await workload.kubectl('create', 'rolebinding', 'guide', '--role=raft-inspector', `--user=${LIMITED_USER}`);
    const kubeconfig = path.join(directory, 'kubeconfig');
    fs.copyFileSync(bed().laptopPath('.kube/config'), kubeconfig);
    const options = { cwd: directory, env: { KUBECONFIG: kubeconfig, VAULT_TOKEN: workload.secret('token') } };
    assert.equal(
      (
        await bed().laptop(
          `kubectl config rename-context ${LIMITED_USER} production && kubectl config use-context production`,
          options,
        )
      ).code,
      0,
    );
    await workload.emptyClaims([0, 1]);
    const doctor = findCommand(GUIDE.diagnose, /doctor --statefulset/);
    const preview = findCommand(GUIDE.recover, /recover run --statefulset/).screen!;
    const unseal = findCommand(GUIDE.recover, /^kubectl/).line;
    const reader = new Reader((script) => bed().laptop(script, options));

    const hasNoLeader = async () => (await bed().laptop(doctor.line, options)).code === 3;
    await waitFor('doctor to find the fault', hasNoLeader, 120_000);
    await reader.type(GUIDE.diagnose, /doctor --statefulset/, { exits: 3 });
    const shown = await reader.type(GUIDE.recover, /recover run --statefulset/);
    const findings = (text: string): string[] => text.replace(/log to \d+ +/, 'log to N ').split('\n\n', 2);
    assert.deepEqual(findings(shown), findings(preview));
    assert.match(shown, /Have the unseal keys ready/);
    assert.doesNotMatch(await workload.kubectl('get', 'events'), /raft-inspector-/, 'a helper has mounted a claim');
    const next = /^Next: (.*)$/m.exec(shown)![1]!;
    assert.equal(next.replace(/\w+$/, ''), /^Next: (.* )\w+$/m.exec(preview)![1]);

    const running = bed().spawnOnLaptop(['sh', '-c', next], options);
    for (const pod of ['vault-2', 'vault-0', 'vault-1']) {
      const line = unseal.replace('vault-2', pod);
      await running.waitForOutput(new RegExp(line), 400_000);
      // The key is an argument here, because the test has no terminal to type it into.
      const typed = await bed().laptop(`${line} ${workload.secret('unseal-key')}`, options);
      assert.equal(typed.code, 0, typed.stderr);
    }
    const done = await running.ended;
    assert.equal(done.code, 0, done.stderr);
    await workload.waitHealthy({ unseal: false });
    assert.match(await reader.type(GUIDE.install, /member list --statefulset/), /^HEALTHY {2}3 voters/);
    await reader.type(REFERENCE, /inspect member k8s:/);
    await reader.type(GUIDE.backUp, /snapshot save.*--statefulset/);
    await reader.type(GUIDE.drill, /drill run.*--statefulset/);
    assert.deepEqual(
      reader.listUnchecked(Object.values(GUIDE)).filter((line) => line.includes('--statefulset')),
      [],
    );
  });
});
