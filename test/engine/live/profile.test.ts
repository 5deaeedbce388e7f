import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { configFile, readProfile } from '../../../src/engine/workflows/profiles/profile.ts';
import { openCluster } from '../../../src/cli/cluster/live-command.ts';
import { UsageError } from '../../../src/engine/errors.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('profiles', () => {
  let home: string;
  let env: NodeJS.ProcessEnv;
  beforeEach(() => {
    home = temporaryDirectory('raft-inspector-profile-');
    env = { XDG_CONFIG_HOME: home, HOME: home };
    fs.mkdirSync(path.dirname(configFile(env)));
  });
  afterEach(() => fs.rmSync(home, { recursive: true, force: true }));

  const write = (text: string): void => fs.writeFileSync(configFile(env), text);
  const words = async (work: () => unknown): Promise<string> => {
    try {
      await work();
    } catch (error) {
      if (error instanceof UsageError) return `${error.message} | ${error.hint}`;
      throw error;
    }
    return 'no error';
  };

  it('name a cluster as flags would, files beside the configuration', async () => {
    write('profiles: { prod: { endpoint: https://10.0.0.11:2379, cluster-kind: etcd, cacert: ca.crt } }');
    const { endpoint, cacert } = await readProfile('prod', env);
    assert.deepEqual([endpoint, cacert], [['https://10.0.0.11:2379'], path.join(home, 'raft-inspector/ca.crt')]);
  });

  it('come before the environment, and give way to what is typed', async () => {
    write('profiles: { prod: { endpoint: "127.0.0.1:1", cluster-kind: consul } }');
    const endpoints = async (flags: object, more: object = {}): Promise<readonly string[]> => {
      const opened = await openCluster({ profile: 'prod', ...flags }, { env: { ...env, ...more } });
      await opened.cluster.close();
      return opened.endpoints;
    };
    assert.deepEqual(await endpoints({}), ['127.0.0.1:1']);
    assert.deepEqual(await endpoints({}, { CONSUL_HTTP_ADDR: '127.0.0.1:2' }), ['127.0.0.1:1']);
    assert.deepEqual(await endpoints({}, { RAFT_INSPECTOR_ENDPOINTS: '127.0.0.1:2' }), ['127.0.0.1:1']);
    assert.deepEqual(await endpoints({ endpoint: ['127.0.0.1:3'] }, { CONSUL_HTTP_ADDR: '127.0.0.1:2' }), [
      '127.0.0.1:3',
    ]);
  });

  it('say what is wrong with them, and which there are', async () => {
    assert.match(await words(() => readProfile('prod', env)), /config\.yaml does not exist/);
    write('profiles: { prod: { endpoint: a:1 }, dr: { endpoint: b:1 } }');
    assert.match(await words(() => readProfile('prd', env)), /has no profile prd \| It has prod, dr/);
    assert.match(await words(() => readProfile('__proto__', env)), /has no profile/);
    write('profiles: { prod: { endpoints: a:1 } }');
    assert.match(await words(() => readProfile('prod', env)), /profiles\.prod: .*endpoints/);
    write('profiles: [');
    assert.match(await words(() => readProfile('prod', env)), /line 1: is not YAML/);
  });
});
