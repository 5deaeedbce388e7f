import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ConfigError } from '../../../../src/engine/raft/node/config-error.ts';
import { parseNodeConfig, readNodeConfig } from '../../../../src/engine/raft/node/config.ts';
import {
  encodeKvCommand,
  KV_MAX_KEY_BYTES,
  KV_MAX_VALUE_BYTES,
} from '../../../../src/engine/raft/native/kv-messages.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const THREE = `
initialMembers:
  - {id: n1, name: one, address: 10.0.0.1:7000}
  - {id: n2, address: 10.0.0.2:7000}
  - {id: n3, address: 10.0.0.3:7000}
`;
const HEAD = `
clusterId: shop
member: {id: n1}
dataDir: data
listen: 0.0.0.0:7000
tls: {ca: tls/ca.crt, cert: tls/n1.crt, key: /etc/keys/n1.key}
`;

const parse = (text: string, hostname = 'host') => parseNodeConfig('/etc/raft/n1.yaml', text, hostname);

describe('configuration of a member', () => {
  it('fills in defaults and resolves paths from the directory of the file', () => {
    const config = parse(HEAD + THREE);
    assert.deepEqual(config.member, { id: 'n1', name: 'one' });
    assert.equal(config.dataDir, '/etc/raft/data');
    assert.deepEqual(config.tls, { ca: '/etc/raft/tls/ca.crt', cert: '/etc/raft/tls/n1.crt', key: '/etc/keys/n1.key' });
    assert.equal(config.advertise, '10.0.0.1:7000', 'the address of initialMembers');
    assert.equal(config.ballastBytes, 64 * 1024 * 1024);
    assert.equal(config.settings.heartbeatTicks, 5);
    assert.equal(config.isLab, false);
    assert.deepEqual(config.initialMembers[1], { id: 'n2', name: 'n2', address: '10.0.0.2:7000' });
  });

  it('takes every command of the kv machine: a swap of one value of 1 MiB for another', () => {
    const value = new Uint8Array(KV_MAX_VALUE_BYTES);
    const key = new Uint8Array(KV_MAX_KEY_BYTES);
    const largest = encodeKvCommand({ op: 'cas', key, expected: { kind: 'value', value }, value });
    assert.ok(largest.length <= parse(HEAD + THREE).limits.maxCommandBytes);
  });

  it('finds its id and its peers the way a StatefulSet names them', () => {
    const text =
      `${HEAD.replace('member: {id: n1}', 'member: hostname')}` +
      `initialMembers: {dns: {service: raft.default.svc, name: raft, port: 7000, replicas: 3}}\n`;
    const config = parse(text, 'raft-2.raft.default.svc.cluster.local');
    assert.equal(config.member.id, 'raft-2');
    assert.equal(config.advertise, 'raft-2.raft.default.svc:7000');
    assert.deepEqual(
      config.initialMembers.map(({ address }) => address),
      ['raft-0.raft.default.svc:7000', 'raft-1.raft.default.svc:7000', 'raft-2.raft.default.svc:7000'],
    );
    assert.throws(
      () => parse(text, 'raft-3'),
      /member\.id: raft-3 is not among initialMembers \(raft-0, raft-1, raft-2\)/,
    );
  });

  it('of a later generation needs no first members: it was recovered, or it joins', () => {
    const config = parse(`${HEAD}generation: 2\nadvertise: 10.0.0.1:7000\n`);
    assert.deepEqual([config.generation, config.initialMembers, config.advertise], [2, [], '10.0.0.1:7000']);
    assert.equal(parse(HEAD + THREE).generation, null, 'whatever the directory says');
    assert.equal(parse(`${HEAD}generation: 1\n${THREE}`).generation, 1);
    assert.throws(() => parse(`${HEAD}generation: 2\n${THREE}`), /initialMembers: belong to generation 1, not to 2/);
    assert.throws(() => parse(`${HEAD}generation: 1\n`), /initialMembers: is missing/);
    assert.throws(() => parse(`${HEAD}generation: 0\n`), /generation/);
  });

  it('takes the timing profiles, and explicit times in whole ticks', () => {
    assert.equal(parse(`${HEAD}timing: calm\n${THREE}`).settings.electionMinTicks, 150);
    const own = parse(`${HEAD}timing: {heartbeatMs: 100, electionMinMs: 300, electionMaxMs: 600}\n${THREE}`).settings;
    assert.deepEqual([own.heartbeatTicks, own.electionMinTicks, own.electionMaxTicks], [10, 30, 60]);
  });

  const wrong = [
    {
      name: 'an unknown key',
      text: `${HEAD}timming: fast\n${THREE}`,
      message: /n1\.yaml, line \d: unknown key "timming"/,
      hint: /never ignored/,
    },
    {
      name: 'a heartbeat too slow for its elections',
      text: `${HEAD}timing: {heartbeatMs: 60, electionMinMs: 150, electionMaxMs: 300}\n${THREE}`,
      message: /timing\.electionMinMs: must be at least three times heartbeatMs/,
      hint: /heartbeat \* 3/,
    },
    {
      name: 'elections that may collide',
      text: `${HEAD}timing: {heartbeatMs: 50, electionMinMs: 150, electionMaxMs: 290}\n${THREE}`,
      message: /timing\.electionMaxMs: must be at least twice electionMinMs/,
      hint: /collide/,
    },
    {
      name: 'times between ticks',
      text: `${HEAD}timing: {heartbeatMs: 55, electionMinMs: 200, electionMaxMs: 400}\n${THREE}`,
      message: /timing\.heartbeatMs: must be a multiple of 10 ms/,
      hint: /./,
    },
    {
      name: 'no certificates',
      text: HEAD.replace(/tls.*\n/, '') + THREE,
      message: /tls: is missing/,
      hint: /mutual TLS/,
    },
    {
      name: 'plain connections beyond loopback',
      text: `${HEAD.replace(/tls.*\n/, '')}insecureLoopback: true\n${THREE}`,
      message: /listen: must be a loopback address/,
      hint: /./,
    },
    {
      name: 'a member listed twice',
      text: `${HEAD}initialMembers: [{id: n1, address: a:1}, {id: n1, address: b:1}]\n`,
      message: /line \d: initialMembers\.1\.id: n1 is listed twice/,
      hint: /of its own/,
    },
    {
      name: 'an address listed twice',
      text: `${HEAD}initialMembers: [{id: n1, address: a:1}, {id: n2, address: a:1}]\n`,
      message: /initialMembers\.1\.address: a:1 is listed twice/,
      hint: /of its own/,
    },
    {
      name: 'a member that is not listed',
      text: `${HEAD}initialMembers: [{id: n2, address: a:1}]\n`,
      message: /member\.id: n1 is not among initialMembers/,
      hint: /join: true/,
    },
    {
      name: 'both a list and join',
      text: `${HEAD}join: true\n${THREE}`,
      message: /initialMembers: and join cannot be combined/,
      hint: /./,
    },
    { name: 'neither', text: HEAD, message: /initialMembers: is missing/, hint: /join: true/ },
    {
      name: 'a port that is none',
      text: `${HEAD.replace('0.0.0.0:7000', '0.0.0.0:70000')}${THREE}`,
      message: /listen: has a port outside 1\.\.65535/,
      hint: /./,
    },
    {
      name: 'an address that nobody can dial',
      text: `${HEAD}join: true\n`,
      message: /advertise: 0\.0\.0\.0:7000 is not an address that other members can reach/,
      hint: /advertise: host:port/,
    },
    {
      name: 'another advertised address than the others know',
      text: `${HEAD}advertise: 10.9.9.9:7000\n${THREE}`,
      message: /10\.9\.9\.9:7000 differs from the address of n1/,
      hint: /the other members dial/,
    },
    {
      name: 'a wrong part of a member in a list',
      text: `${HEAD}initialMembers: [{id: n1, address: nowhere}]\n`,
      message: /initialMembers\.0\.address: must be host:port/,
      hint: /./,
    },
    {
      name: 'a member id that is a path',
      text: `${HEAD.replace('id: n1', 'id: ../n1')}${THREE}`,
      message: /member\.id: must be 1 to 63/,
      hint: /./,
    },
    { name: 'broken YAML', text: 'a: [1\nb: 2\n', message: /line \d+: is not YAML/, hint: /./ },
    { name: 'an empty file', text: '', message: /n1\.yaml: is empty/, hint: /./ },
  ];
  for (const input of wrong) {
    it(`refuses ${input.name}, with file, place, reason and hint`, () => {
      assert.throws(
        () => parse(input.text),
        (error) => {
          assert.ok(error instanceof ConfigError, String(error));
          assert.match(error.message, input.message);
          assert.match(error.hint, input.hint);
          assert.ok(error.message.startsWith('/etc/raft/n1.yaml'), error.message);
          assert.equal(error.exitCode, 2);
          return true;
        },
      );
    });
  }

  it('takes ids and names as they are written, also where YAML sees numbers', () => {
    const config = parseNodeConfig(
      '/etc/n.yaml',
      'clusterId: 2026\nmember: {id: 007, name: 1e3}\n' +
        'dataDir: d\nlisten: 127.0.0.1:7001\ninsecureLoopback: true\n' +
        'initialMembers:\n- {id: 007, address: 127.0.0.1:7001}\n- {id: 0x10, address: 127.0.0.1:7002}\n',
    );
    assert.equal(config.clusterId, '2026');
    assert.deepEqual(config.member, { id: '007', name: '1e3' });
    assert.deepEqual(
      config.initialMembers.map((initialMember) => initialMember.id),
      ['007', '0x10'],
    );
  });

  it('is not held up by aliases that would grow without an end', () => {
    const lines = [`a0: &a0 [${'x, '.repeat(99)}x]`];
    for (let at = 1; at < 12; at += 1) lines.push(`a${at}: &a${at} [${`*a${at - 1}, `.repeat(99)}x]`);
    for (const key of ['member', 'initialMembers', 'id'])
      assert.throws(() => parseNodeConfig('/etc/n.yaml', `${lines.join('\n')}\n${key}: *a11\n`), ConfigError);
  });

  it('names the first unknown keys only', () => {
    const keys = Array.from({ length: 20_000 }, (_, at) => `k${at}: 1`).join('\n');
    assert.throws(
      () => parseNodeConfig('/etc/n.yaml', keys),
      (error: Error) => error.message.length < 300,
    );
  });

  it('names a file that is missing or absurdly large', () => {
    assert.throws(() => readNodeConfig('/nowhere/n1.yaml'), /\/nowhere\/n1\.yaml: no such file/);
    const directory = temporaryDirectory('raft-inspector-config-');
    try {
      const file = path.join(directory, 'big.yaml');
      fs.writeFileSync(file, '#'.repeat(1024 * 1024 + 1));
      assert.throws(() => readNodeConfig(file), /1048577 bytes, limit 1048576/);
    } finally {
      fs.rmSync(directory, { recursive: true });
    }
  });
});
