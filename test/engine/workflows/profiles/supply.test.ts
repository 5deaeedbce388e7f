import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { placeholder } from '../../../../src/engine/model/command.ts';
import { shellQuote } from '../../../../src/engine/model/shell-quote.ts';
import { changeEndpoints, describeList, withHost } from '../../../../src/engine/workflows/profiles/places.ts';
import { configFile, readProfile, readProfiles } from '../../../../src/engine/workflows/profiles/profile.ts';
import { shorten } from '../../../../src/engine/workflows/profiles/shorten.ts';
import { withSpares } from '../../../../src/engine/workflows/profiles/spares.ts';
import { supply, takesValues } from '../../../../src/engine/workflows/profiles/supply.ts';
import { holdsAll } from '../../../../src/engine/workflows/recover/run/unfetched-backup.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const PROFILE = {
  host: ['a', 'b', 'c'],
  repo: 's3://backups/prod',
  identity: '/key',
  recipient: ['age1x'],
  'unseal-command': 'unseal secret',
  check: ['works'],
  spares: ['x'],
  rto: '60m',
  keep: 3,
  'keep-monthly': 12,
};

const line = (id, flags = {}, args = []) => ({ id, args, flags: { profile: 'prod', ...flags } });
const keys = (id, flags = {}, args = [], profile = {}) =>
  Object.keys(supply(line(id, flags, args), { ...PROFILE, ...profile }))
    .sort()
    .join(' ');

describe('what a profile supplies', () => {
  it('is its repository only where that is the job, and no other source is named', () => {
    assert.equal(keys('snapshot save'), 'recipient repo');
    assert.equal(keys('snapshot save', { output: 'file' }), '');
    assert.equal(keys('recover run'), 'identity repo unseal-command');
    assert.equal(keys('recover run', { snapshot: 'file' }), 'unseal-command');
    assert.equal(keys('recover run', { 'no-repo': true }), 'unseal-command');
    assert.equal(keys('kv restore', { source: ['file'] }), 'identity recipient unseal-command');
    assert.equal(keys('kv restore', { undo: 'file' }), 'identity');
    assert.equal(keys('doctor', { log: 'file' }), '');
    for (const id of ['snapshot list', 'snapshot verify', 'snapshot restore', 'inspect keys'])
      assert.deepEqual([keys(id, {}, ['file']), keys(id).includes('repo')], ['', true]);
  });

  it('neither prunes another repository nor leaves it unencrypted', () => {
    assert.equal(keys('snapshot prune'), 'keep keep-monthly repo');
    assert.equal(keys('snapshot prune', { repo: '/other' }), '');
    assert.equal(keys('snapshot follow', { repo: '/other' }), 'recipient');
    assert.equal(
      keys('snapshot save', { repo: 's3://other' }, [], { recipient: undefined, 'no-encryption': true }),
      '',
    );
    assert.equal(keys('snapshot save', { 'no-encryption': true }), 'repo');
  });

  it('is no retention for a typed repository if it names none, and only the environment names it', () => {
    const added = (flags) => supply({ id: 'snapshot follow', args: [], flags: { repo: '/b', ...flags } }, { keep: 1 });
    assert.deepEqual([added({}), added({ profile: 'a' })], [{}, { keep: 1 }]);
  });

  it('is its retention for its own repository, however that is spelled', () => {
    const added = (repo, own) => keys('snapshot prune', { repo, keep: 1 }, [], { repo: own });
    const root = temporaryDirectory('raft-inspector-profile-');
    const [own, link] = [path.join(root, 'backups'), path.join(root, 'link')];
    fs.mkdirSync(own);
    fs.symlinkSync(own, link);
    const ofSpellings = [`${own}/`, path.relative('.', own), link].map((repo) => added(repo, own));
    fs.rmSync(root, { recursive: true });
    assert.deepEqual(ofSpellings, ['keep-monthly', 'keep-monthly', 'keep-monthly']);
    assert.equal(added('s3://b/etcd/', 's3://b/etcd'), 'keep-monthly');
    assert.deepEqual([added('s3://b/etcd/2', 's3://b/etcd'), added('/b/etcd', 's3://b/etcd')], ['', '']);
  });

  it('is a check only where that runs on a copy', () => {
    for (const id of ['upgrade run', 'upgrade plan', 'recover verify', 'runbook render']) assert.equal(keys(id), '');
    assert.equal(keys('snapshot rehearse'), 'check identity repo unseal-command');
    assert.equal(keys('snapshot rehearse', { shell: true, 'unseal-by-hand': true }), 'identity repo');
    assert.equal(keys('snapshot follow'), 'keep keep-monthly recipient repo');
    assert.match(keys('snapshot follow', { 'rehearse-every': 1000 }), /^check identity .* unseal-command$/);
  });

  it('never turns another drill into a restore', () => {
    assert.equal(keys('drill run', {}, ['restore']), 'check identity repo rto unseal-command');
    assert.equal(keys('drill run', {}, ['failover']), 'unseal-command');
    assert.equal(keys('drill run', { 'hook-stop': 'stop' }), '');
    assert.equal(keys('drill run', { profile: undefined }, ['failover']), '');
  });

  it('is nothing for a cluster that the flags name, if only the environment names the profile', () => {
    assert.equal(keys('recover run', { profile: undefined }), 'identity repo unseal-command');
    assert.equal(keys('recover run', { profile: undefined, host: ['staging'] }), '');
    assert.equal(keys('recover run', { host: ['new'] }), 'identity repo unseal-command');
    assert.equal(takesValues(line('snapshot verify', { profile: undefined }, ['file'])), false);
    assert.equal(takesValues(line('snapshot verify', { profile: undefined })), true);
  });
});

describe('a suggested command with a profile', () => {
  const short = (id, flags, args = [], typed = {}) =>
    shorten({ id, args, flags }, { name: 'prod', profile: PROFILE, typed });
  const { repo, identity, check } = PROFILE;
  const hidden = { 'unseal-command': placeholder('command') };

  it('names it in place of its values', () => {
    assert.deepEqual(short('drill run', { repo, identity, check, rto: '1h', ...hidden, execute: true }, ['restore']), {
      execute: true,
      profile: 'prod',
    });
    assert.deepEqual(short('snapshot prune', { keep: 3, repo }), { profile: 'prod' });
  });

  it('keeps what was typed, and what that command would not take from it', () => {
    assert.deepEqual(short('recover run', { repo, keep: 3, ...hidden }, [], { 'unseal-command': 'mine' }), {
      keep: 3,
      ...hidden,
      profile: 'prod',
    });
    assert.deepEqual(short('snapshot prune', { repo: '/other', keep: 3 }), { repo: '/other', keep: 3 });
    assert.deepEqual(short('upgrade run', { check, profile: 'prod' }), { check, profile: 'prod' });
    assert.deepEqual(short('snapshot list', { repo, profile: 'other' }), { repo, profile: 'other' });
  });
});

describe('the spares of a profile', () => {
  const place = (profile) => JSON.parse(JSON.stringify({ ...withSpares(profile), spares: undefined }));

  it('take the place of its servers, on the same platform unless they name another', () => {
    assert.deepEqual(place({ host: ['a'], from: '/f', spares: ['x'] }), { host: ['x'], from: '/f' });
    assert.deepEqual(place({ host: ['a'], container: ['c'], spares: ['x'] }), { host: ['x'], container: ['c'] });
    assert.deepEqual(place({ container: ['a'], spares: ['x'] }), { container: ['x'] });
    assert.deepEqual(place({ endpoint: ['a:1'], spares: ['x'] }), { host: ['x'] });
    assert.deepEqual(place({ statefulset: 'v/v', context: 'k', spares: ['s/v'] }), {
      statefulset: 's/v',
      context: 'k',
    });
    assert.deepEqual(place({ host: ['a'], 'service-stop': 's', spares: { container: ['x'] } }), { container: ['x'] });
    assert.deepEqual(place({ host: ['a'] }), {});
  });

  it('are none of its servers', () => {
    assert.throws(() => withSpares({ host: ['ops@a,ops@b'], spares: ['x', 'b'] }), /names b as a spare/);
    assert.throws(() => withSpares({ statefulset: 'v/v', spares: ['v/v'] }), /names v\/v as a spare/);
    assert.throws(() => withSpares({ statefulset: 'v/v', spares: ['x', 'y'] }), /one other StatefulSet/);
    assert.equal(withSpares({ statefulset: 'v/v', spares: { statefulset: 'v/v', context: 'dr' } }).context, 'dr');
  });
});

describe('the new line for a profile', () => {
  it('gives a host the user of the others, and is valid YAML', () => {
    assert.deepEqual(withHost(['ops@a', 'ops@b'], 'c'), ['ops@a', 'ops@b', 'ops@c']);
    assert.deepEqual(withHost(['ops@a', 'b'], 'c'), ['ops@a', 'b', 'c']);
    assert.deepEqual(withHost(['ops@a'], 'a'), ['ops@a']);
    assert.equal(describeList('host', ['a', 'b'], ['b', 'a']), null);
    assert.equal(describeList('endpoint', [], ['https://a:1', '[::1]:2']), 'endpoint: [https://a:1, "[::1]:2"]');
  });

  it('has endpoints only if the addresses of the members show them', () => {
    const endpoints = ['https://a:2379', 'https://b:2379'];
    assert.deepEqual(changeEndpoints(endpoints, { staying: ['a'], leaving: 'b', joining: 'fd00::1' }), [
      'https://a:2379',
      'https://[fd00::1]:2379',
    ]);
    assert.equal(changeEndpoints(['balancer:443'], { staying: ['a'], joining: 'b' }), null);
    assert.equal(changeEndpoints(['a:1', 'a:2'], { staying: ['a'], leaving: 'a' }), null);
    assert.equal(changeEndpoints(['a:1', 'b:2'], { staying: ['a', 'b'], joining: 'c' }), null);
  });
});

describe('a cluster that serves, beside the repository of its profile', () => {
  it('needs no download only if it is of the same servers, not behind, and not empty', () => {
    const stored = { index: 100, revision: 50, servers: ['a', 'b'] };
    const cluster = { index: 100, revision: 60, servers: ['b', 'c'] };
    assert.equal(holdsAll(cluster, stored), true);
    for (const change of [{ index: 99 }, { revision: 49 }, { servers: ['c'] }])
      assert.equal(holdsAll({ ...cluster, ...change }, stored), false);
    assert.equal(holdsAll({ ...cluster, revision: 1 }, { ...stored, revision: 1 }), false);
  });
});

describe('a file of profiles', () => {
  let env;
  beforeEach(() => {
    env = { XDG_CONFIG_HOME: temporaryDirectory('raft-inspector-profile-'), HOME: '/home/sre' };
    fs.mkdirSync(path.dirname(configFile(env)));
  });
  afterEach(() => fs.rmSync(env.XDG_CONFIG_HOME, { recursive: true, force: true }));

  it('has its paths and scripts beside it', async () => {
    const text = 'a: {repo: backups, identity: ~/key, check: [./works.sh -v, ls ./x], keep: 3}\n  b: {repo: s3://b/c}';
    fs.writeFileSync(configFile(env), `profiles:\n  ${text}`);
    const home = path.dirname(configFile(env));
    assert.deepEqual(await readProfile('a', env), {
      repo: `${home}/backups`,
      identity: '/home/sre/key',
      check: [`${shellQuote(home)}/works.sh -v`, 'ls ./x'],
      keep: 3,
    });
    assert.equal((await readProfile('b', env)).repo, 's3://b/c');
  });

  it('does not pass on a secret that stands in place of its file', async () => {
    const uuid = '5f1c0a52-1111-4222-8333-944455566677';
    const text = `a: {token-file: ${uuid}, rehearse-token-file: hvs.${'A'.repeat(24)}, identity: AGE-SECRET-KEY-1A}`;
    fs.writeFileSync(configFile(env), `profiles:\n  ${text}`);
    assert.deepEqual(Object.values(await readProfile('a', env)), ['<hidden>', '<hidden>', '<hidden>']);
    const file = path.join(path.dirname(configFile(env)), uuid);
    fs.writeFileSync(file, '');
    assert.equal((await readProfile('a', env))['token-file'], file);
  });

  for (const [slip, problem] of [
    ['repository: x', /unknown key "repository"/],
    ['rto: soon', /rto: "soon" is not a duration/],
    ['keep-within: 6m', /ambiguous/],
    ['keep-daily: 0', /at least 1/],
    ['keep: many', /takes a number/],
    ['recipient: ""', /must not be empty/],
    ['check: [" "]', /must not be empty/],
    ['repo: gs://bucket', /must be a directory, or s3/],
    ['repo: “x”', /typographic/],
    ['spares: { context: dr }', /needs host, container or statefulset/],
    ['host: c', /given twice/],
    ['check: [a, b', /not closed/],
    [' rto: 1h', /is not YAML/],
  ])
    it(`keeps the slip ${slip} to its profile`, async () => {
      const text = `profiles:\n  a: &a\n    host: a\n  slip:\n    host: b\n    ${slip}\n  c:\n    <<: *a\n    rpo: 1h\n`;
      fs.writeFileSync(configFile(env), text);
      const [first, broken, last] = await readProfiles(env);
      assert.deepEqual([first.profile, last.profile], [{ host: ['a'] }, { host: ['a'], rpo: '1h' }]);
      assert.equal(broken.name, 'slip');
      assert.match(broken.error.message, /config\.yaml, line [67]: /);
      assert.match(broken.error.message, problem);
      await assert.rejects(readProfile('slip', env), problem);
    });

  it('gives no profile that a line at the wrong depth has cut short', async () => {
    fs.writeFileSync(
      configFile(env),
      'profiles:\n  a:\n    statefulset: v/v\n  spares:\n     host: x\n    context: dr\n',
    );
    await assert.rejects(readProfile('a', env), /is not YAML/);
  });
});
