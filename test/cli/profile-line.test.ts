import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ListedServers } from '../../src/cli/cluster/profile-line.ts';
import { configFile } from '../../src/engine/workflows/profiles/profile.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('the servers of a profile in a change of the members', () => {
  const original = process.env['XDG_CONFIG_HOME'];
  let home;
  before(() => {
    process.env['XDG_CONFIG_HOME'] = home = temporaryDirectory('raft-inspector-profile-');
    fs.mkdirSync(path.dirname(configFile(process.env)));
    fs.writeFileSync(
      configFile(process.env),
      'profiles: {p: {host: [ops@a, ops@b]}, c: {container: [a, b]}, e: {endpoint: ["a:1", "b:1"]}, s: {statefulset: v/v}}',
    );
  });
  after(() => {
    if (original === undefined) delete process.env['XDG_CONFIG_HOME'];
    else process.env['XDG_CONFIG_HOME'] = original;
    fs.rmSync(home, { recursive: true, force: true });
  });

  const lineAfter = async (flags, signs, hosts = {}) => {
    const members = Object.entries(signs).map(([name, sign]) => ({ name, sign, addresses: [`${name}:2`] }));
    return (await ListedServers.of(flags))?.afterChange({ members }, hosts)?.line ?? null;
  };

  it('get the new host, by its name or by one --host', async () => {
    assert.deepEqual((await ListedServers.of({ profile: 'p' })).flagsWith('n').host, ['ops@a', 'ops@b', 'ops@n']);
    assert.deepEqual((await ListedServers.of({ profile: 'c' })).flagsWith('n').container, ['a', 'b', 'n']);
    assert.equal((await ListedServers.of({ profile: 'p', host: ['n'] })).addedHost, 'n');
    assert.equal((await ListedServers.of({ profile: 'p', host: ['a,n'] })).flagsWith('m'), null);
    assert.equal(await ListedServers.of({ profile: 's' }), null);
  });

  it('are printed as one line, unless that would be a guess', async () => {
    const replace = { a: ' ', b: '-', n: '+' };
    assert.equal(await lineAfter({ profile: 'p' }, replace, { joined: 'n' }), 'host: [ops@a, ops@n]');
    assert.equal(await lineAfter({ profile: 'c' }, { a: ' ', b: '-' }), 'container: [a]');
    assert.equal(await lineAfter({ profile: 'e' }, replace), 'endpoint: [a:1, n:1]');
    assert.equal(await lineAfter({ profile: 'p' }, { a: ' ', b: '-' }, { joined: 'b', left: 'b' }), null);
    assert.equal(await lineAfter({ profile: 'p' }, replace), null);
    assert.equal(await lineAfter({ profile: 'p' }, { a: ' ', other: '-' }), null);
    assert.equal(await lineAfter({ profile: 'p', host: ['x,n'] }, { x: ' ', n: '+' }, { joined: 'n' }), null);
  });
});
