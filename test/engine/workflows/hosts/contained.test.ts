import assert from 'node:assert/strict';
import type { Container, ContainerFile, Host } from '../../../../src/engine/hosts/host.ts';
import type { Service } from '../../../../src/engine/hosts/service.ts';
import { unresolved } from '../../../../src/engine/places/from/launch.ts';
import {
  kindInContainer,
  readContainedServer,
  type StartedContainer,
} from '../../../../src/engine/workflows/hosts/find/contained.ts';

type Start = Pick<StartedContainer, 'image' | 'words'> & { name?: string; variables?: Record<string, string> };

const started = ({ name = 'server', variables = {}, ...rest }: Start): StartedContainer => ({
  ...rest,
  name,
  environment: new Map(Object.entries(variables)),
  workingDirectory: '/',
});

/** Reads the settings of a container whose files are a stand-in in memory. */
async function settingsOf(start: Start, files: Record<string, string> = {}): Promise<Record<string, string>> {
  const readFile = async (file: string): Promise<ContainerFile> => {
    const names = Object.keys(files).flatMap((other) =>
      other.startsWith(`${file}/`) ? other.slice(file.length + 1) : [],
    );
    if (files[file] !== undefined) return { kind: 'file', content: Buffer.from(files[file]) };
    return names.length > 0 ? { kind: 'directory', names } : { kind: 'missing' };
  };
  const host = { name: 'pod-0', container: { readFile } as Container } as Host;
  const { settings } = await readContainedServer(started(start), kindInContainer(started(start), {})!, {
    host,
    service: {} as Service,
    findData: async (dataDir, walDir) => ({ host, dataDir, walDir, owner: null }),
  });
  return Object.fromEntries(settings);
}

describe('the settings of a server in a container', () => {
  it('follow the cp and sed of a start script, and skip a replacement that is not known', async () => {
    const script = `cp /config/values.hcl /tmp/own.hcl;
      [ -n "\${HOSTNAME}" ] && sed -Ei "s|HOSTNAME|\${HOSTNAME?}|g" /tmp/own.hcl;
      [ -n "\${API_ADDR}" ] && sed -Ei "s|API_ADDR|\${API_ADDR?}|g" /tmp/own.hcl;
      /usr/local/bin/docker-entrypoint.sh vault server -config=/tmp/own.hcl`;
    const settings = await settingsOf(
      { image: 'mirror.invalid/secrets:1', words: ['/bin/sh', '-ec', script], variables: { HOSTNAME: 'vault-$&' } },
      { '/config/values.hcl': 'api_addr = "API_ADDR"\nstorage "raft" {\n path = "/data"\n node_id = "HOSTNAME"\n}' },
    );
    assert.deepEqual([settings['data-dir'], settings['name'], settings['api-addr']], ['/data', 'vault-$&', 'API_ADDR']);
  });

  it("come from OpenBao's own directory and variable in its image", async () => {
    const start = { image: 'openbao/openbao:2.6.2', words: ['server'] };
    const storage = '{"storage": {"raft": {"path": "/openbao/file"}}}';
    const inFile = await settingsOf(start, { '/openbao/config/server.json': storage });
    const inVariable = await settingsOf({ ...start, variables: { BAO_LOCAL_CONFIG: storage } });
    assert.deepEqual([inFile['data-dir'], inVariable['data-dir']], ['/openbao/file', '/openbao/file']);
  });

  it("include what an image's entry point adds, unless the command names the program", async () => {
    const variables = { CONSUL_LOCAL_CONFIG: '{"server": true, "node_name": "a"}' };
    const settings = await settingsOf({ image: 'hashicorp/consul:1.8', words: ['agent'], variables });
    assert.deepEqual([settings['data-dir'], settings['node-name']], ['/consul/data', 'a']);
    await assert.rejects(
      settingsOf({ image: 'hashicorp/consul:1.8', words: ['consul', 'agent', '-server'], variables }),
      /on pod-0, the container server names no data directory/,
    );
  });

  it('leave out a value from a Secret, but never guess the data directory', async () => {
    const start = { image: 'bitnami/etcd:3.5', words: [] };
    const secret = unresolved('$(SECRET)');
    const settings = await settingsOf({ ...start, variables: { ETCD_DATA_DIR: '/data', ETCD_ROOT_PASSWORD: secret } });
    assert.deepEqual(settings, { 'data-dir': '/data' });
    await assert.rejects(settingsOf({ ...start, variables: { ETCD_DATA_DIR: secret } }), /\$\(SECRET\) is not known/);
  });

  it("show the features of Bitnami's chart that delete data", () => {
    const { installation } = kindInContainer(started({ image: 'bitnami/etcd:3.5', words: [] }), {})!;
    const hintFor = (recovery: string, ...preStop: string[]): string | undefined =>
      installation.findContainerHazard?.(new Map([['disaster-recovery', recovery]]), preStop)?.hint;
    assert.match(hintFor('yes') ?? '', /disasterRecovery\.enabled=false/);
    assert.match(
      hintFor('no', '/opt/bitnami/scripts/etcd/prestop.sh') ?? '',
      /removeMemberOnContainerTermination=false/,
    );
    assert.equal(hintFor('no', 'sleep', '5'), undefined);
  });

  it('are looked for only in containers that run a server', async () => {
    const kindOf = (start: Start): string | undefined => kindInContainer(started(start), {})?.profile.kind;
    assert.equal(kindOf({ image: 'mirror.invalid/store@sha256:ab', name: 'etcd', words: [] }), 'etcd');
    assert.equal(kindOf({ image: 'hashicorp/vault:1.21', words: ['agent'] }), undefined);
    assert.equal(kindOf({ image: 'envoyproxy/envoy:v1', words: ['envoy'] }), undefined);
    await assert.rejects(settingsOf({ image: 'consul', words: ['agent'] }), /runs no Raft server/);
  });
});
