import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { containersMissing } from '../../containers/bed/bed.ts';
import { buildToolImage, TOOL_IMAGE } from '../../containers/bed/tool-image.ts';
import { ROOT } from '../../helpers/cli.ts';
import { HELM, helmMissing } from '../../helpers/kubernetes.ts';
import { findCommand, GUIDE, readPage } from '../../helpers/manual.ts';
import { MINIO, minioMissing } from '../../helpers/minio.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { WITHOUT_AWS } from '../../helpers/without-aws.ts';
import { outputOf, Running } from '../../hosts/bed/processes.ts';
import { useKubernetes, waitFor, Workload } from '../bed/bed.ts';
import { API_ADDRESS, NODE_ADDRESS } from '../bed/settings.ts';

const KEYS = { AWS_ACCESS_KEY_ID: 'tester', AWS_SECRET_ACCESS_KEY: crypto.randomUUID() };
const env = { ...WITHOUT_AWS, ...KEYS, AWS_ENDPOINT_URL_S3: `http://${API_ADDRESS}:9000` };

describe('the Helm chart, with the image from the Dockerfile', function () {
  this.timeout(900_000);
  const bed = useKubernetes('vault', 'etcd');
  const shell = async (script: string): Promise<string> => outputOf(script, await bed().laptop(script, { env }));
  afterEach(() => bed()?.removeWorkloads());

  before(async function () {
    skipWithout(this, helmMissing() ?? minioMissing() ?? containersMissing());
    const { directory, pid } = bed();
    await buildToolImage(path.join(directory, 'tool.tar'));
    await bed().importImages(path.join(directory, 'tool.tar'));
    const data = path.join(directory, 'minio');
    fs.mkdirSync(path.join(data, 'backups'), { recursive: true });
    const settings = [
      `HOME=${directory}`,
      'MINIO_ROOT_USER=tester',
      `MINIO_ROOT_PASSWORD=${KEYS.AWS_SECRET_ACCESS_KEY}`,
      'MINIO_UPDATE=off',
      'MINIO_BROWSER=off',
    ];
    // It runs in the namespaces of the bed, and so ends with it.
    const minio = new Running(['-t', String(pid), '-n', '-p', 'env', ...settings, MINIO, 'server', data]);
    await minio.waitForOutput(/API:/);
    const variables = { ...KEYS, AWS_ENDPOINT_URL: `http://${NODE_ADDRESS}:9000`, AWS_EC2_METADATA_DISABLED: 'true' };
    fs.writeFileSync(
      bed().laptopPath('bucket.env'),
      Object.entries(variables)
        .map((pair) => pair.join('='))
        .join('\n'),
    );
    await typeStep(/age-keygen -o ~/);
  });

  function typeStep(pattern: RegExp, added = ''): Promise<string> {
    const { line } = findCommand(GUIDE.backUp, pattern);
    return shell(`cd ${ROOT}; IMAGE=${TOOL_IMAGE} PATH=${path.dirname(HELM)}:$PATH; ${line} ${added}`);
  }

  async function install(workload: Workload, ...values: string[]): Promise<void> {
    const { namespace } = workload;
    await shell(`kubectl -n ${namespace} create secret generic bucket --from-env-file bucket.env`);
    const all = [
      `image=${TOOL_IMAGE}`,
      `repo=s3://backups/${namespace}`,
      'envSecret=bucket',
      'keepWithin=7d',
      'recipient=$(age-keygen -y key.txt)',
      ...values,
    ];
    const line = `${HELM} install backup ${ROOT}/deploy/helm/raft-protect -n ${namespace} --wait --timeout 2m ${all.map((value) => `--set "${value}"`).join(' ')}`;
    await explained(workload, shell(line));
  }

  function readLog(workload: Workload): Promise<string> {
    return workload.kubectl('logs', 'deployment/backup').catch(() => workload.kubectl('get', 'events'));
  }

  async function explained(workload: Workload, work: Promise<unknown>): Promise<void> {
    await work.catch(async (error: Error) => assert.fail(`${error.message}\n${await readLog(workload)}`));
  }

  async function writeAndWait(workload: Workload): Promise<void> {
    await workload.write(20);
    const writtenAtMs = Date.now();
    const isComplete = async (): Promise<boolean> => {
      const { data } = JSON.parse(
        await shell(`raft-inspector doctor --repo s3://backups/${workload.namespace} --json`),
      );
      return Date.parse(data.protection.completeAt) > writtenAtMs;
    };
    await explained(workload, waitFor('a complete backup', isComplete, 120_000, 2000));
  }

  it('protects Vault without a token, and its secrets come back after its namespace was deleted', async () => {
    const options = { namespace: 'vault', tls: true };
    const old = await bed().deploy('vault', options);
    // HashiCorp's chart makes this binding.
    await bed().kubectl(
      'create',
      'clusterrolebinding',
      'vault',
      '--clusterrole=system:auth-delegator',
      '--serviceaccount=vault:vault',
    );
    const [, login = ''] = /```sh\n(vault auth[^`]*)/.exec(readPage(GUIDE.backUp))!;
    const client = ['env', `VAULT_TOKEN=${old.secret('token')}`, 'VAULT_SKIP_VERIFY=1'];
    await old.kubectl('exec', 'vault-0', '--', ...client, 'sh', '-ec', login);
    await typeStep(/create secret/);
    await explained(old, typeStep(/helm install/, '--set podSecurityContext.runAsUser=123456'));
    await writeAndWait(old);
    await old.deletePod(0);
    await old.waitHealthy();
    await writeAndWait(old);
    assert.equal((await old.pods()).length, 4, 'there is a helper pod');
    assert.match(
      await old.kubectl('exec', 'deployment/backup', '--', 'raft-inspector', 'doctor', '--repo=s3://backups/vault'),
      /unseal key/,
    );
    const kept = ['token', 'unseal-key'].map((name) => [name, old.secret(name)] as const);
    await old.remove();

    const made = Workload.register(bed(), 'vault', options);
    await made.create();
    for (const [name, value] of kept) made.keepSecret(name, value);
    for (const n of [0, 1, 2])
      await waitFor('Vault to listen', () => made.call(n, '/v1/sys/seal-status'), undefined, 500);
    const words = [
      'recover',
      'run',
      ...made.flags(),
      '--repo',
      's3://backups/vault',
      '--identity',
      'key.txt',
      '--json',
    ];
    const { data } = JSON.parse(outputOf('the preview', await bed().cli(words, { env })));
    outputOf('recover run', await bed().cli([...words, '--execute', '--confirm', data.confirm], { env }));
    await made.waitHealthy({ keys: 40, unseal: false });
    await made.remove();
  });

  it('stores snapshots of an etcd without a shell, also through an endpoint and a Secret', async () => {
    const etcd = await bed().deploy('etcd', { tls: true });
    const values = ['tlsSecret=etcd-client-tls', 'snapshotEvery=5s'];
    // No proxy listens there, so kubectl has to be exempt, and the bucket has to be reached directly.
    const proxies = ['httpsProxy=http://127.0.0.1:1', 'httpProxy=http://127.0.0.1:1'];
    await install(etcd, 'statefulset=etcd', 'caSecret=etcd-client-tls', 'podLabels.egress=true', ...proxies, ...values);
    await writeAndWait(etcd);
    assert.match(
      await readLog(etcd),
      /only snapshots are stored, because etcd-0 has no shell. A disaster would lose the writes of up to 5/,
    );
    await shell(`${HELM} uninstall backup -n ${etcd.namespace} --wait --cascade foreground`);
    await etcd.kubectl('delete', 'secret', 'bucket');

    await install(etcd, `endpoints={https://${etcd.hostName(0)}:2379}`, ...values);
    await writeAndWait(etcd);
    assert.equal(await etcd.kubectl('get', 'roles', '--output=name'), '');
  });
});
