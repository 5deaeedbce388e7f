import assert from 'node:assert/strict';
import type { Container, ContainerFile, Host } from '../../../../src/engine/sites/host.ts';
import type { Service } from '../../../../src/engine/sites/services/service.ts';
import { addUnread, listUnread } from '../../../../src/engine/model/host-rules.ts';
import { unresolved } from '../../../../src/engine/sites/settings/launch.ts';
import type { HostProcess } from '../../../../src/engine/sites/processes.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import { accessThroughHosts } from '../../../../src/engine/sites/servers/access.ts';
import type { HostServer } from '../../../../src/engine/sites/servers/find-server.ts';
import { forecastPodScripts } from '../../../../src/engine/sites/servers/find/pod-hazard.ts';
import {
  type ContainedParts,
  kindInContainer,
  readContainedServer,
  type StartedContainer,
} from '../../../../src/engine/sites/servers/find/contained.ts';

type Start = Pick<StartedContainer, 'image' | 'words' | 'isComplete'> &
  Pick<ContainedParts, 'mayLack' | 'process'> & {
    name?: string;
    from?: string;
    variables?: Record<string, string>;
  };

const started = ({ name = 'server', variables = {}, ...rest }: Start): StartedContainer => ({
  ...rest,
  name,
  environment: new Map(Object.entries(variables)),
  workingDirectory: '/',
});

async function settingsOf(start: Start, files: Record<string, string> = {}): Promise<Record<string, string>> {
  return Object.fromEntries((await serverOf(start, files)).settings);
}

/** Reads the server of a container whose files are a stand-in in memory. */
function serverOf(start: Start, files: Record<string, string>): Promise<HostServer> {
  const readFile = async (file: string): Promise<ContainerFile> => {
    const names = Object.keys(files).flatMap((other) =>
      other.startsWith(`${file}/`) ? other.slice(file.length + 1) : [],
    );
    if (files[file] !== undefined) return { kind: 'file', content: Buffer.from(files[file]) };
    return names.length > 0 ? { kind: 'directory', names } : { kind: 'missing' };
  };
  const host = { name: 'pod-0', container: { readFile } as Container } as Host;
  return readContainedServer(started(start), kindInContainer(started(start), {})!, {
    host,
    service: {} as Service,
    from: start.from,
    mayLack: start.mayLack,
    process: start.process,
    findData: async (dataDir, walDir) => ({ host, dataDir, walDir, owner: null }),
  });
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

  it('show whether the server is OpenBao, by its command or its image', async () => {
    const files = { '/openbao/config/server.json': '{"storage": {"raft": {"path": "/data"}}}' };
    const flag = '-config=/openbao/config/server.json';
    for (const [start, title] of [
      [{ image: 'registry:5000/openbao/openbao:2.6.2', words: ['server'] }, 'OpenBao'],
      [{ image: 'secrets:1', words: ['/bin/sh', '-ec', `bao server ${flag}`] }, 'OpenBao'],
      [{ image: 'secrets:1', words: ['vault', 'server', flag] }, 'Vault'],
    ] as const)
      assert.equal((await serverOf(start, files)).product.title, title);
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
    assert.deepEqual([settings['data-dir'], settings['root-password']], ['/data', undefined]);
    await assert.rejects(settingsOf({ ...start, variables: { ETCD_DATA_DIR: secret } }), /\$\(SECRET\) is not known/);
  });

  it('include the texts of -hcl, which win over the files and lose to the flags', async () => {
    const words = ['consul', 'agent', '-config-dir=/c', '-data-dir=/flag', '-hcl', 'ports { https = 8501 }'];
    const settings = await settingsOf(
      { image: 'consul', words: [...words, '-hcl=ports { http = -1 } data_dir = "/text" server = true'] },
      { '/c/a.json': '{"ports": {"http": 8500}}' },
    );
    const { port, isSecure } = productNamed('consul').client.readListener(new Map(Object.entries(settings)))!;
    assert.deepEqual([port, isSecure, settings['data-dir'], settings['hcl']], [8501, true, '/flag', undefined]);
  });

  it('show whether a Consul without its old disk has an agent token, and do not keep that token', async () => {
    const acl = '-hcl=acl { enabled = true default_policy = "deny" enable_token_persistence = true }';
    const { describeLostFiles } = await productNamed('consul').loadJoinRules();
    const warn = async (flags: string[], files: Record<string, string> = {}) => {
      const words = ['consul', 'agent', '-server', '-data-dir=/data', ...flags];
      const settings = new Map(Object.entries(await settingsOf({ image: 'consul', words })));
      assert.ok(![...settings.values()].includes('secret'));
      const readFile = async (file: string) => files[file] ?? null;
      return describeLostFiles!({ host: 'pod-0', foundIn: '', settings, hostname: async () => 'pod-0', readFile });
    };
    assert.match((await warn([acl]))!, /^pod-0 has no agent token.*set-agent-token/);
    assert.equal(await warn([acl], { '/data/acl-tokens.json': '{"agent": "secret"}' }), null);
    assert.equal(await warn([acl, '-hcl=acl { tokens { agent = "secret" } }']), null);
    assert.equal(await warn([]), null);
  });

  it('name what could not be read, if it may say how to reach the server', async () => {
    const unreadWith = async (...flags: string[]): Promise<string[]> => {
      const words = ['consul', 'agent', '-server', '-data-dir=/data', ...flags];
      return listUnread(new Map(Object.entries(await settingsOf({ image: 'consul', words }))));
    };
    const secret = unresolved('$(SECRET)');
    assert.deepEqual(await unreadWith(`-hcl=ports { http = ${secret} }`), ['a value of -hcl']);
    assert.deepEqual(await unreadWith(`-http-port=${secret}`, '-config-file=/gone.hcl'), ['/gone.hcl', 'http-port']);
    assert.deepEqual(await unreadWith(`-encrypt=${secret}`, `-hcl=acl { tokens { master = "${secret}" } }`), []);
  });

  it('make a closed port unknown while some were not read', async () => {
    const host = { name: 'pod-0', reach: async () => 'closed' } as unknown as Host;
    const access = accessThroughHosts(() => ({ endpoints: [], clusterId: null, tls: null }));
    const serverWith = (...unread: string[]) => {
      const settings = new Map<string, string>();
      addUnread(settings, unread);
      const service = { isRunning: async () => true } as Service;
      return {
        host,
        service,
        settings,
        product: productNamed('consul'),
        foundIn: '',
        locate: String,
      } as unknown as HostServer;
    };
    assert.equal((await access.ask(serverWith(), 1000)).state, 'closed');
    assert.equal(await access.findBarrier(serverWith()), null);
    const { state, problem } = await access.ask(serverWith('http-port'), 1000);
    assert.equal(state, 'silent');
    assert.match(problem ?? '', /not known: http-port could not be read.*--from/);
    assert.match((await access.findBarrier(serverWith('http-port')))?.hint ?? '', /--from/);
  });

  it("follow Consul's variables only if the entry point does", async () => {
    const variables = { CONSUL_DATA_DIR: '/state', CONSUL_CLIENT_INTERFACE: 'eth0' };
    const start = { image: 'consul', words: ['docker-entrypoint.sh', 'agent', '-server'], variables };
    const under = (script: string) => settingsOf(start, { '/usr/local/bin/docker-entrypoint.sh': script });
    const newer = await under('[ -z "$CONSUL_DATA_DIR" ] && CONSUL_DATA_DIR=/consul/data');
    const older = await under('CONSUL_DATA_DIR=/consul/data');
    assert.deepEqual([newer['data-dir'], older['data-dir']], ['/state', '/consul/data']);
    assert.equal(productNamed('consul').client.readListener(new Map(Object.entries(newer)))?.host, null);
    await assert.rejects(settingsOf(start), /\$CONSUL_DATA_DIR in its entry point is not known/);
    const named = await settingsOf({ ...start, from: '/own.hcl' }, { '/own.hcl': 'data_dir = "/state"' });
    assert.equal(named['data-dir'], '/state');
  });

  it("show the features of Bitnami's chart that delete data, and what its hook really does", async () => {
    const { installation } = kindInContainer(started({ image: 'bitnami/etcd:3.5', words: [] }), {})!;
    const hook = ['/opt/bitnami/scripts/etcd/prestop.sh'];
    /** The number of obstacles to a restart, and to a replacement of the member, and the file that stops the hook. */
    const judge = async (settings: Record<string, string>, preStop: string[], script: string | null) => {
      const readFile = async (): Promise<ContainerFile> =>
        script === null ? { kind: 'missing' } : { kind: 'file', content: Buffer.from(script) };
      const known = new Map(Object.entries(settings));
      const { nextStart, hook: blockable } = await forecastPodScripts(
        { name: 'p', readFile },
        installation,
        known,
        preStop,
      );
      const { drift, driftAtJoin = drift } = nextStart;
      return [drift.obstacles.length, driftAtJoin.obstacles.length, blockable?.record ?? []].flat();
    };
    const removing = 'test "$ETCD_DISABLE_PRESTOP" = yes || etcdctl member remove 1';
    assert.deepEqual(await judge({ 'disaster-recovery': 'yes' }, [], null), [1, 1]);
    assert.deepEqual(await judge({}, hook, removing), [1, 0]);
    const recording = 'etcdctl member remove "$id" > "$(dirname "$ETCD_DATA_DIR")/member_removal.log"';
    assert.deepEqual(await judge({}, hook, null), [0, 0, '/bitnami/etcd/member_removal.log']);
    assert.deepEqual(await judge({ 'data-dir': '/v/data' }, hook, recording), [0, 0, '/v/member_removal.log']);
    assert.deepEqual(await judge({}, hook, `${recording}\n${removing}`), [1, 0]);
    assert.deepEqual(await judge({}, hook, recording.replace('>', '| cat >')), [1, 0]);
    const substituted = recording.replace('etcdctl member remove "$id"', 'echo "$(etcdctl member remove 1)"');
    assert.deepEqual(await judge({}, hook, substituted), [1, 0]);
    assert.deepEqual(await judge({}, ['sh', '-c', `"${hook[0]}"; sleep 5`], removing), [1, 0]);
    assert.deepEqual(await judge({}, [`${hook[0]}.off`], removing), [0, 0]);
    assert.deepEqual(await judge({ 'disable-prestop': 'yes' }, hook, 'etcdctl member remove 1'), [1, 0]);
    assert.deepEqual(await judge({ 'disable-prestop': 'yes' }, hook, removing), [0, 0]);
    assert.deepEqual(await judge({}, hook, '#!/bin/bash\nset -o errexit\n\n# etcdctl member remove\nexit 0\n'), [0, 0]);
    assert.deepEqual(await judge({}, ['sleep', '5'], null), [0, 0]);
  });

  it("show that Bitnami's image may delete the data directory", async () => {
    const mayDelete = async (image: string, words: string[], variables = {}) =>
      (await serverOf({ image, words, variables: { ETCD_DATA_DIR: '/data', ...variables } }, {})).data.mayBeDeleted;
    assert.equal(await mayDelete('bitnamilegacy/etcd:3.5', []), true);
    assert.equal(await mayDelete('mirror/store:1', ['etcd'], { ETCD_ON_K8S: 'yes' }), true);
    assert.equal(await mayDelete('quay.io/coreos/etcd:v3.5', ['etcd']), undefined);
  });

  it("show that Bitnami's chart has made the pod", async () => {
    const start = { image: 'bitnami/etcd:3.6', words: [], variables: { ETCD_DATA_DIR: '/data' } };
    const { installation } = kindInContainer(started(start), {})!;
    const valueFor = async (more: Record<string, string>) =>
      installation.findOnDeleteValue?.(
        (await serverOf({ ...start, variables: { ...start.variables, ...more } }, {})).settings,
      );
    assert.equal(await valueFor({ ETCD_START_FROM_SNAPSHOT: 'no' }), 'updateStrategy.type=OnDelete');
    assert.equal(await valueFor({}), null);
  });

  it("have the defaults of Bitnami's etcd, whose older scripts ignore ETCD_DATA_DIR", async () => {
    const scripts = '/opt/bitnami/scripts/etcd';
    const start = { image: 'mirror.invalid/store', words: [`${scripts}/entrypoint.sh`, `${scripts}/run.sh`] };
    const directoryWith = async (more: Partial<Start>, files = {}) =>
      (await serverOf({ ...start, ...more }, files)).data.dataDir;
    const variables = { ETCD_DATA_DIR: '/own' };
    assert.equal(await directoryWith({}), '/bitnami/etcd/data');
    assert.equal(await directoryWith({ image: 'docker.io/bitnamilegacy/etcd:3.6', words: [] }), '/bitnami/etcd/data');
    assert.equal(
      await directoryWith({ variables }, { [`${scripts}-env.sh`]: 'ETCD_DATA_DIR=${ETCD_DATA_DIR:-/x}' }),
      '/own',
    );
    assert.equal(
      await directoryWith({ variables }, { [`${scripts}-env.sh`]: 'ETCD_DATA_DIR=$V/data' }),
      '/bitnami/etcd/data',
    );
    assert.equal(await directoryWith({}, { '/opt/bitnami/etcd/conf/etcd.yaml': 'data-dir: /file' }), '/file');
    await assert.rejects(directoryWith({ variables: { ETCD_CFG_NAME: 'a' } }), /is not known/);
  });

  it("have the defaults of Bitnami's Consul before its first start", async () => {
    const start = { image: 'bitnami/consul:1', words: [] };
    const settings = await settingsOf({
      ...start,
      variables: { CONSUL_NODE_NAME: 'a', CONSUL_HTTP_PORT_NUMBER: '85' },
    });
    assert.deepEqual(
      [settings['data-dir'], settings['node-name'], settings['ports.http']],
      ['/bitnami/consul', 'a', '85'],
    );
    await assert.rejects(settingsOf({ ...start, variables: { CONSUL_AGENT_MODE: 'client' } }), /runs no Raft server/);
  });

  it('include the file that an entry point writes, even if the command names the program', async () => {
    const words = ['docker-entrypoint.sh', 'vault', 'server', '-config=/vault/config/local.json'];
    const variables = { VAULT_LOCAL_CONFIG: '{"storage": {"raft": {"path": "/d"}}}', VAULT_CLUSTER_INTERFACE: 'eth0' };
    const settings = await settingsOf({ image: 'vault', words, variables });
    assert.deepEqual(
      [settings['data-dir'], settings['cluster-addr']],
      ['/d', 'https://{{ GetInterfaceIP "eth0" }}:8201'],
    );
  });

  it("have etcd's default directory only if no unread script can have named another", async () => {
    const directoryOf = async (words: string[], files = {}, isComplete = true) => {
      const server = await serverOf({ image: 'etcd', words, isComplete, mayLack: 'data' }, files);
      return server.dataGap?.kind ?? server.data.dataDir;
    };
    assert.equal(await directoryOf(['etcd', '--name', 'a']), '/a.etcd');
    assert.equal(await directoryOf(['sh', '-c', 'cd /v && exec etcd']), '/v/default.etcd');
    assert.equal(await directoryOf(['/in.sh', 'etcd'], { '/in.sh': 'export ETCD_DATA_DIR=/v\nexec "$@"' }), '/v');
    const choosing = 'case "$1" in\n proxy) set -- other;;\n db|etcd) exec "$@" --name b;;\nesac\netcd --data-dir /tmp';
    assert.equal(await directoryOf(['sh', '/in.sh', 'etcd'], { '/in.sh': choosing }), '/b.etcd');
    assert.equal(await directoryOf(['/in.sh', 'etcd'], { '/in.sh': choosing.replace('proxy', 'e*') }), 'directory');
    assert.equal(await directoryOf(['etcd'], {}, false), 'directory');
    assert.equal(await directoryOf(['sh', '-c', '. /settings; exec etcd']), 'directory');
    assert.equal(await directoryOf(['/in.sh', 'etcd']), 'directory');
    assert.equal(await directoryOf(['/in.sh', 'etcd'], { '/in.sh': 'shift\nexec "$@"' }), 'directory');
  });

  it('are those of the process, and a data directory that only the process shows bars a stop', async () => {
    const running = (environment: Record<string, string>): Start => ({
      image: 'bitnami/etcd',
      words: [],
      process: {
        words: ['etcd'],
        environment: new Map(Object.entries(environment)),
        workingDirectory: '/',
      } as unknown as HostProcess,
    });
    const seen = async (environment: Record<string, string>) => {
      const { data, facts, nextStart } = await serverOf(running(environment), {});
      return [data.dataDir, facts.name, nextStart?.drift.obstacles.length];
    };
    assert.deepEqual(await seen({ ETCD_NAME: 'a', ETCD_DATA_DIR: '/bitnami/etcd/data' }), [
      '/bitnami/etcd/data',
      'a',
      0,
    ]);
    assert.deepEqual(await seen({ ETCD_DATA_DIR: '/other' }), ['/other', null, 1]);
    // The variables of another user's process are hidden.
    assert.deepEqual(await seen({}), ['/bitnami/etcd/data', null, 0]);
  });

  it('may lack the data directory only for a command that looks, which then cannot stop or read the server', async () => {
    const start = { image: 'etcd', words: [], variables: { ETCD_DATA_DIR: unresolved('$(SECRET)') } };
    const { service, data } = await serverOf({ ...start, mayLack: 'data' }, {});
    for (const call of [service.stop(), service.kill(), data.host.run(':')]) await assert.rejects(call, /is not known/);
    const broken = { image: 'etcd', words: ['--config-file=/gone.yaml'] };
    await assert.rejects(serverOf({ ...broken, mayLack: 'data' }, {}), /does not exist/);
    assert.equal((await serverOf({ ...broken, mayLack: 'settings' }, {})).dataGap?.kind, 'settings');
  });

  it('are looked for only in containers that run a server', async () => {
    const kindOf = (start: Start): string | undefined => kindInContainer(started(start), {})?.profile.kind;
    assert.equal(kindOf({ image: 'mirror.invalid/store@sha256:ab', name: 'etcd', words: [] }), 'etcd');
    assert.equal(kindOf({ image: 'hashicorp/vault:1.21', words: ['agent'] }), undefined);
    assert.equal(kindOf({ image: 'envoyproxy/envoy:v1', words: ['envoy'] }), undefined);
    const agent = { image: 'consul', words: ['agent'] };
    await assert.rejects(settingsOf(agent, { '/consul/config/client.json': '{}' }), /runs no Raft server/);
    await assert.rejects(settingsOf(agent), /not known whether .* no configuration was found/);
  });
});
