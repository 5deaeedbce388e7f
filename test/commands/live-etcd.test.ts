import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { EtcdCluster, etcdMissing } from '../helpers/etcd-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { ensureBuilt, runCli } from '../helpers/cli.ts';

interface Answer {
  exit: { code: number };
  data: Record<string, unknown>;
  error?: { code: string; message: string; hint: string; rule?: string };
  next: string[];
}

/** Runs a command from its source, as a process of its own. */
function run(
  words: readonly string[],
  env: Record<string, string> = {},
): { code: number | null; stdout: string; stderr: string } {
  return runCli(words, { env });
}

function json(words: readonly string[], env: Record<string, string> = {}): Answer {
  const { stdout, stderr, code } = run([...words, '--json'], env);
  assert.notEqual(stdout, '', `${words.join(' ')} (${code}): ${stderr}`);
  return JSON.parse(stdout) as Answer;
}

describe('live commands on an etcd cluster', function () {
  this.timeout(120_000);
  before(ensureBuilt);
  let servers: EtcdCluster;
  let url: string;
  let at: string[];

  before(async function () {
    skipWithout(this, etcdMissing());
    servers = await EtcdCluster.start(1);
    url = servers.members[0]?.clientUrl ?? '';
    at = ['--endpoint', url.replace('http://', '')];
  });

  after(async () => {
    await servers?.stop();
  });

  it('find out what runs there, and honour the variables of its own tools', () => {
    const listed = json(['member', 'list', ...at]);
    assert.equal(listed.exit.code, 0);
    assert.match(String(listed.data['leader']), /^[0-9a-f]{1,16}$/);
    assert.deepEqual(
      json(['member', 'list'], { ETCDCTL_ENDPOINTS: `${url},http://127.0.0.1:1` }).data['clusterId'],
      listed.data['clusterId'],
    );
    assert.equal(json(['leader', 'show', ...at, '--cluster-kind', 'etcd']).data['leader'], listed.data['leader']);
    const wrongKind = json(['member', 'list', '--endpoint', url, '--cluster-kind', 'native']);
    assert.equal(wrongKind.exit.code, 2);
  });

  it('say on the screen which key is missing, and nothing on stdout', () => {
    const missing = run(['kv', 'get', 'no/such', '--must-exist', ...at]);
    assert.deepEqual([missing.code, missing.stdout], [3, '']);
    assert.match(missing.stderr, /key no\/such does not exist/);
    assert.equal(run(['kv', 'put', 'a', 'b', ...at]).code, 0);
    assert.equal(run(['kv', 'get', 'a', ...at]).stdout, 'b\n');
    assert.equal(json(['kv', 'cas', 'a', 'c', '--expected', 'b', ...at]).exit.code, 2);
  });

  it('want a file for a snapshot, and say how it is named', () => {
    const none = json(['snapshot', 'save', ...at]);
    assert.deepEqual(
      [none.exit.code, none.error?.hint],
      [2, `Name a new one: raft-inspector snapshot save -o backup.snap ${at.join(' ')}`],
    );
    const file = path.join(servers.root, 'saved.db');
    const saved = json(['snapshot', 'save', '-o', file, ...at]);
    assert.deepEqual([saved.exit.code, saved.data['bytes']], [0, fs.statSync(file).size]);
  });

  it('add a member: a preview with its settings, then the learner; a used directory is refused', () => {
    const used = path.join(servers.root, 'used');
    fs.mkdirSync(path.join(used, 'member'), { recursive: true });
    const words = ['member', 'add', 'n2', 'http://127.0.0.1:1', ...at];
    assert.equal(json([...words, '--data', used]).error?.message.startsWith('not-empty'), true);
    assert.equal(json(['member', 'add', 'n2', '127.0.0.1:1', ...at]).exit.code, 2);
    const preview = json(words);
    assert.deepEqual([preview.data['state'], preview.data['changed']], ['preview', false]);
    assert.ok(
      (preview.data['settings'] as string[]).some((text) =>
        /^--initial-cluster n1=http:\S+,n2=http:\/\/127\.0\.0\.1:1$/.test(text),
      ),
    );
    const done = json([...words, '--execute']);
    assert.deepEqual([done.exit.code, done.data['state'], done.data['changed']], [0, 'done', true]);
    assert.match(done.next[0] ?? '', /^raft-inspector member wait [0-9a-f]+ /);
    assert.match(run([...words, '--execute']).stdout, /^ALREADY {2}add n2 as learner/);
    const listed = json(['member', 'list', ...at]);
    assert.equal(listed.exit.code, 3);
    const learner =
      (listed.data['members'] as { id: string; role: string }[]).find((value) => value.role === 'learner')?.id ?? '';
    assert.equal(json(['member', 'promote', learner, '--execute', ...at]).exit.code, 4, 'margin-lost: it is not up');
    assert.equal(json(['member', 'wait', learner, '--timeout', '1s', ...at]).exit.code, 6);
    const removed = json([
      'member',
      'remove',
      learner,
      '--execute',
      '--confirm',
      String(listed.data['clusterId']),
      ...at,
    ]);
    assert.equal(removed.exit.code, 0, removed.error?.message);
  });

  it('remove a member by a command that was written earlier: not when it is back, and once', () => {
    const up = json(['member', 'remove', 'n1', '--if-down', ...at]);
    assert.deepEqual([up.exit.code, up.error?.message], [4, 'member-up: n1 is up again']);
    const gone = ['member', 'remove', '8e9e05c52164694d', '--execute', ...at];
    assert.equal(json(gone).exit.code, 4);
    const again = json([...gone, '--if-down', '--ignore-not-found']);
    assert.deepEqual([again.exit.code, again.data['state'], again.data['changed']], [0, 'already', false]);
  });

  it('take every name that etcd takes, and no other', () => {
    const add = (name: string): number => json(['member', 'add', name, 'http://127.0.0.1:1', ...at]).exit.code;
    assert.deepEqual([add('rack 3'), add('rack,3'), add('rack=3'), add(' ')], [0, 2, 2, 2]);
  });
});
