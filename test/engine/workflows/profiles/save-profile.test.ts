import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../../../src/engine/errors.ts';
import { configFile, readProfile } from '../../../../src/engine/workflows/profiles/profile.ts';
import { saveProfile } from '../../../../src/engine/workflows/profiles/save-profile.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

function configured(text?: string): NodeJS.ProcessEnv {
  const env = { XDG_CONFIG_HOME: temporaryDirectory('profile') };
  if (text !== undefined) {
    fs.mkdirSync(path.dirname(configFile(env)));
    fs.writeFileSync(configFile(env), text);
  }
  return env;
}

describe('saving a profile', () => {
  const profile = { host: ['ops@etcd-1', 'etcd-2'], 'service-stop': "stop 'etcd': now # quickly" };

  it('creates a private file from which the same values are read', async () => {
    const env = configured();
    assert.equal(fs.statSync(saveProfile('a: b', profile, env)).mode & 0o777, 0o600);
    const { host, 'service-stop': stop } = await readProfile('a: b', env);
    assert.deepEqual({ host, 'service-stop': stop }, profile);
  });

  it('keeps the comments and the indentation of a file', async () => {
    const text = '# Ours\nprofiles:\n    # The real one\n    production:\n        endpoint: a:1\n';
    const env = configured(text);
    assert.ok(fs.readFileSync(saveProfile('staging', profile, env), 'utf8').startsWith(text));
    assert.deepEqual((await readProfile('staging', env)).host, profile.host);
  });

  it('reads a profile with a merge key, beside one that has a mistake', async () => {
    const env = configured('profiles:\n  a: &a {region: 01}\n  b: {<<: *a, host: h}\n  c:\n    cacert:\n');
    const { region, host } = await readProfile('b', env);
    assert.deepEqual([region, host], ['01', ['h']]);
    await assert.rejects(readProfile('c', env), /line 5: profiles\.c\.cacert: has no value/);
  });

  it('leaves a file alone that has the name, or that it cannot append to', () => {
    for (const text of ['profiles:\n  staging: {}\n', 'profiles: { other: {} }\n', 'profiles: [\n']) {
      const env = configured(text);
      assert.throws(() => saveProfile('staging', profile, env), UsageError);
      assert.equal(fs.readFileSync(configFile(env), 'utf8'), text);
    }
  });
});
