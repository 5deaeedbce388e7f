import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { text as readText } from 'node:stream/consumers';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { BIN, BUILT_PROGRAM, type Envelope, ROOT } from '../helpers/cli.ts';
import { unpackMember } from '../helpers/corpus.ts';
import { buildExecutable, RELEASE_NODE } from '../helpers/executable.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { treeFingerprint } from '../helpers/tree-fingerprint.ts';
import { WITHOUT_AWS } from '../helpers/without-aws.ts';
import { isolationMissing, withoutNetwork } from '../helpers/without-network.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { CALL, EmbeddedMembers } from '../helpers/embedded-members.ts';
import { localHttp } from '../helpers/local-http.ts';
import { until } from '../helpers/until.ts';
import { assertLoadsEveryCommand } from './every-command.ts';
import { RUNBOOK_FORMAT } from '../../src/engine/workflows/runbook/runbook-file.ts';

/** A data directory that a recovery changes, and the first part of its cluster's id. */
const MEMBERS = [
  { store: 'etcd', from: () => unpackMember('etcd/acked-beyond-commit-34', 'n1'), cluster: '8c6d8b45' },
  { store: 'native', from: () => path.join(ROOT, 'fixtures/native/v1-healthy/n1'), cluster: 'b4a6c0de' },
];

describe('the executable for hosts without Node', function () {
  this.timeout(300_000);
  let directory: string;
  let rescue: readonly string[];

  before(function () {
    skipWithout(this, isolationMissing());
    directory = temporaryDirectory('raft-inspector-install-');
    const executable = buildExecutable(path.join(directory, 'bin/raft-inspector'));
    rescue = ['-i', 'PATH=/nonexistent', ...Object.entries(WITHOUT_AWS).map((pair) => pair.join('=')), executable];
  });
  after(() => directory === undefined || fs.rmSync(directory, { recursive: true, force: true }));

  interface Ran {
    code: number | null;
    stdout: string;
    stderr: string;
  }
  function run(program: readonly string[], words: readonly string[]): Ran {
    const done = spawnSync(...withoutNetwork('/usr/bin/env', [...program, ...words]), {
      cwd: directory,
      encoding: 'utf8',
      input: '',
    });
    return { code: done.status, stdout: done.stdout, stderr: done.stderr };
  }
  /** An answer without what is drawn or measured anew in each run. */
  function steady(program: readonly string[], ...words: string[]): unknown {
    const { stdout, stderr } = run(program, [...words, '--json']);
    assert.notEqual(stdout, '', stderr);
    const { data, findings, next, exit } = JSON.parse(stdout) as Envelope<{ planId?: string } | null>;
    const text = JSON.stringify({ data, findings, next, exit });
    return JSON.parse(
      text
        .replaceAll(data?.planId ?? 'no plan', 'plan')
        .replaceAll(data?.planId?.slice(0, 6) ?? 'no plan', 'plan')
        .replaceAll(/"(\w+Ms|freeBytes)":\d+/g, '"$1":0')
        .replaceAll(/\d+ bytes free/g, 'room')
        .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'now')
        .replaceAll(/[0-9a-f]{64}/g, 'digest'),
    );
  }

  for (const words of [
    ['recover', 'pick', '--help'],
    ['version'],
    ['--version'],
    ['autocomplete', 'bash'],
    ['recover', 'pikc'],
  ])
    it(`answers ${words.join(' ')} as the installed tool does`, () =>
      assert.deepEqual(run(rescue, words), run([RELEASE_NODE, BIN], words)));

  it('loads every command', () => assertLoadsEveryCommand((words) => run(rescue, words)));

  it('prints the notices of Node, of its packages and of its native code', () => {
    const { code, stdout } = run(rescue, ['version', '--licences']);
    assert.equal(code, 0);
    const packages = ['zod', '@oclif/core', 'lmdb', 'msgpackr', '@node-rs/crc32'].map((name) => `\n${name} `);
    const texts = ['The raft-inspector authors', 'Node.js is licensed', 'The OpenLDAP Public License', 'Yann Collet'];
    assert.deepEqual(
      [...packages, ...texts].filter((text) => !stdout.includes(text)),
      [],
    );
  });

  it('finds a fault in a log', () => {
    fs.writeFileSync(path.join(directory, 'etcd.log'), 'walpb: crc mismatch\n');
    const { code, stdout, stderr } = run(rescue, ['doctor', '--log', 'etcd.log', '--json']);
    assert.equal(code, 3, stdout + stderr);
    assert.match(stdout, /data-damaged/);
  });

  it("runs a member with a service's own module, and exports its traces", async () => {
    const spans: string[] = [];
    const collector = await localHttp((body) => (spans.push(body), '{}'));
    const members = await EmbeddedMembers.create();
    const config = await members.founder({ tracing: { otlp: `${collector.url}/v1/traces` } });
    const [file, ready] = [members.path('n1.json'), members.path('ready')];
    fs.writeFileSync(file, JSON.stringify(config));
    assert.equal(run(rescue, ['node', 'init', '--config', file, '--service-machine', 'bookings']).code, 0);
    const module = path.join(ROOT, 'examples/bookings/machine.mjs');
    const words = ['node', 'start', '--config', file, '--machine-module', module, '--ready-file', ready];
    const member = spawn('/usr/bin/env', [...rescue, ...words], { stdio: ['ignore', 'ignore', 'pipe'] });
    const log = readText(member.stderr);
    try {
      await until('the member is ready', () => fs.existsSync(ready) || member.exitCode !== null);
      if (member.exitCode !== null) assert.fail(await log);
      const client = await members.client('operator', [config]);
      const traceparent = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
      await client.propose(Buffer.from('{"op":"book","seat":"A1","guest":"ada"}'), { ...CALL, traceparent });
      await until('a span has arrived', () => spans.join().includes('raft.apply'));
    } finally {
      member.kill('SIGKILL');
      collector.close();
      await members.end();
    }
  });

  it('is what the steps of a runbook call by the name of the tool', () => {
    const steps = [{ id: 'call', title: 'Call the tool', run: 'raft-inspector --version >called' }];
    const runbook = { format: RUNBOOK_FORMAT, title: 'A call', steps };
    fs.writeFileSync(path.join(directory, 'runbook.yaml'), JSON.stringify(runbook));
    const program = ['-i', 'PATH=/usr/bin:/bin', ...rescue.slice(2)];
    const { code, stdout, stderr } = run(program, ['runbook', 'run', 'runbook.yaml', '--execute']);
    assert.equal(code, 0, stdout + stderr);
    assert.equal(fs.readFileSync(path.join(directory, 'called'), 'utf8'), run(rescue, ['--version']).stdout);
  });

  it('looks at members, picks among them and verifies snapshots with the same answers', () => {
    const disks = ['n1', 'n2', 'n3'].map((name) => unpackMember('etcd/double-trap-3516', name));
    const snapshot = path.join(ROOT, 'fixtures/cases/snapshots/vault-rqlite-8.tgz');
    for (const words of [
      ['inspect', 'member', ...disks],
      ['recover', 'pick', ...disks],
      ['snapshot', 'verify', snapshot],
    ])
      assert.deepEqual(steady(rescue, ...words), steady(BUILT_PROGRAM, ...words));
  });

  for (const { store, from, cluster } of MEMBERS)
    it(`plans, applies and undoes a recovery of ${store} data with the same answers and the same bytes`, () => {
      const [data, results] = [path.join(directory, store), path.join(directory, `${store}-results`)];
      const copy = (): void => {
        fs.rmSync(data, { recursive: true, force: true });
        fs.mkdirSync(data);
        execFileSync('cp', ['-a', '--sparse=always', from(), path.join(data, 'n1')]);
      };
      const bytes = (): string[] =>
        treeFingerprint(path.join(data, 'n1'), 'bytes').map((line) => line.replaceAll(/[mc]time=\d+/g, ''));
      copy();
      const original = bytes();
      const plan = path.join(results, 'plan.json');
      // By default, the new revision depends on the time.
      const bump = store === 'etcd' ? ['--bump-revision', '1000'] : [];
      const planning = ['recover', 'plan', `n1=${store}/n1`, '--case', results, ...bump];
      const applying = ['recover', 'apply', plan, '--execute', '--confirm', cluster];

      const planned = steady(rescue, ...planning);
      const applied = steady(rescue, ...applying);
      const changed = bytes();
      assert.notDeepEqual(changed, original);
      const { planId } = JSON.parse(fs.readFileSync(plan, 'utf8')) as RecoveryPlan;
      assert.equal(run(rescue, ['recover', 'undo', planId, '--execute', '--case', results]).code, 0);
      assert.deepEqual(bytes(), original);

      copy();
      assert.deepEqual(steady(BUILT_PROGRAM, ...applying), applied);
      assert.deepEqual(bytes(), changed);
      copy();
      fs.rmSync(results, { recursive: true });
      assert.deepEqual(steady(BUILT_PROGRAM, ...planning), planned);
    });

  it('reaches the isolated server of a rehearsal', () => {
    fs.cpSync(path.join(ROOT, 'fixtures/native/v1-healthy/n1'), path.join(directory, 'rehearsed'), { recursive: true });
    run(rescue, ['recover', 'plan', 'n1=rehearsed', '--case', 'rehearsal']);
    const { code, stdout, stderr } = run(rescue, ['recover', 'rehearse', 'rehearsal/plan.json', '--json']);
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /"namespace"/);
  });

  it('carries the scripts that run on hosts (a local shell stands in for ssh)', () => {
    const ssh = path.join(directory, 'ssh');
    fs.writeFileSync(ssh, '#!/bin/sh\nfor last; do :; done\nexec /bin/sh -c "$last"\n', { mode: 0o755 });
    const place = `h:${path.join(ROOT, 'fixtures/native/v1-healthy/n1')}`;
    const { code, stdout, stderr } = run(
      ['-i', `RAFT_INSPECTOR_SSH=${ssh}`, ...rescue.slice(1)],
      ['inspect', 'log', place],
    );
    assert.equal(code, 0, stdout + stderr);
  });

  it('loads its native code from the temporary directory, and leaves nothing there', () => {
    const temporary = path.join(directory, 'tmp');
    fs.mkdirSync(temporary);
    const words = ['inspect', 'member', unpackMember('etcd/acked-beyond-commit-34', 'n1')];
    assert.equal(run(['-i', `TMPDIR=${temporary}`, ...rescue.slice(1)], words).code, 0);
    assert.deepEqual(fs.readdirSync(temporary), []);
  });
});
