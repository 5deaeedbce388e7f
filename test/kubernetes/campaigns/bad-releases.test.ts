import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { UpgradeReport } from '../../../src/engine/workflows/upgrade/upgrade-report.ts';
import { hashicorpBinary } from '../../helpers/hashicorp-servers.ts';
import { type Flaw, FLAWS, REASONS } from '../../hosts/releases.ts';
import { IMAGES, useKubernetes } from '../bed/bed.ts';
import { Operator, whileWriting } from '../operator.ts';

interface Container {
  readonly name: string;
  readonly image: string;
  readonly args: readonly string[];
}

const START = '/usr/local/bin/docker-entrypoint.sh vault server';

/** What the release runs just before it starts the server. */
const WRAPPERS: Readonly<Record<Flaw, string>> = {
  'does not start': 'echo "panic: the release is broken" >&2; exit 2',
  'crashes later': '(sleep 12; kill -9 $(pidof vault)) &',
  'listens in the wrong place': String.raw`sed -i 's/^  address = "\[::\]:8200"/  address = "127.0.0.1:8200"/' /tmp/storageconfig.hcl`,
  'fails the check': ':',
  hangs: 'sleep 3600',
};

describe('releases of Vault in a StatefulSet', function () {
  this.timeout(900_000);
  const bed = useKubernetes('vault');
  let operator: Operator;
  let container: Container;

  beforeEach(async function () {
    if (container !== undefined) return;
    operator = await Operator.deploy(bed(), 'vault', { image: IMAGES.olderVault });
    const { template } = (await operator.workload.spec()).spec as { template: { spec: { containers: [Container] } } };
    [container] = template.spec.containers;
  });
  afterEach(async function () {
    if (this.currentTest?.state !== 'failed') return;
    await bed().removeWorkloads();
    container = undefined as never;
  });

  /** A hook that changes the template, as `helm upgrade` and `helm rollback` do. */
  function writeHook(flaw: Flaw): string {
    const { workload, directory } = operator;
    const args = container.args.map((script) => script.replace(START, () => `${WRAPPERS[flaw]}\n${START}`));
    const patches = { new: { image: IMAGES.vault, args }, old: { image: container.image, args: container.args } };
    for (const [name, own] of Object.entries(patches)) {
      const patch = { spec: { template: { spec: { containers: [{ name: container.name, ...own }] } } } };
      fs.writeFileSync(path.join(directory, `${name}.json`), JSON.stringify(patch));
    }
    const file = '$([ -n "$RAFT_INSPECTOR_ROLL_BACK" ] && echo old || echo new).json';
    return `kubectl -n ${workload.namespace} patch statefulset ${workload.name} --patch-file ${file}`;
  }

  for (const flaw of FLAWS)
    it(`stops a release that ${flaw}, and takes it back`, async () => {
      const { workload, directory } = operator;
      const program = hashicorpBinary('vault');
      assert.ok('binary' in program);
      const to = /\d+\.\d+\.\d+/.exec((await bed().laptop(`${program.binary} version`)).stdout)![0];
      const turn = ['--to', to, '--hook-prepare', writeHook(flaw), '--restart-timeout', '60s'];
      const check = ['--check', `${flaw === 'fails the check' ? 'false' : 'true'} smoke-test.sh`];
      const soak = flaw === 'crashes later' ? ['--soak', '20s'] : ['--soak', '0s'];
      const before = (await workload.pods()).map(({ metadata }) => metadata.uid);
      const unseal = workload.flags().at(-1)!;
      const type = async (line: string | undefined) => {
        assert.ok(line !== undefined, 'no command is printed');
        const typed = `${line.replace(/'?<command>'?/, '"$UNSEAL"')} --json`;
        const { code, stdout, stderr } = await bed().laptop(typed, { cwd: directory, env: { UNSEAL: unseal } });
        assert.equal(code, 0, `${typed}\n${stderr}\n${stdout}`);
        return (JSON.parse(stdout) as { next: string[] }).next;
      };
      await whileWriting(operator, async () => {
        const stopped = await operator.run<UpgradeReport>('upgrade run', ...turn, ...check, ...soak, '--execute');
        assert.match(stopped.error?.message ?? JSON.stringify(stopped.findings), REASONS[flaw], stopped.said);
        await type((await type(stopped.next.find((line) => line.includes('--roll-back'))))[0]);
      });
      await workload.waitHealthy({ unseal: false });
      const pods = await workload.pods();
      assert.ok(pods.filter(({ metadata }) => !before.includes(metadata.uid)).length <= 1);
      assert.deepEqual(
        new Set(pods.map(({ status }) => status.containerStatuses?.[0]?.image)),
        new Set([IMAGES.olderVault]),
      );
    });
});
