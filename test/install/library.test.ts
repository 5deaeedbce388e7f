import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, ROOT, runModule, runNode } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { assertLoadsEveryCommand } from './every-command.ts';

const CONSUMER = `
import { CallError, initMember, KvClient, RaftClient, startMember, type Machine, type StreamMachine } from 'raft-inspector';
import { conformance, PracticeCluster } from 'raft-inspector/testing';

class Counter implements Machine {
  readonly name = 'counter';
  private count = 0;
  apply(_command: Uint8Array, { index, timeMs }: { index: number; timeMs: number }): Uint8Array {
    this.count += index > 0 && timeMs >= 0 ? 1 : 0;
    return this.snapshot();
  }
  query(_request: Uint8Array): Uint8Array {
    return this.snapshot();
  }
  snapshot(): Uint8Array {
    return Uint8Array.of(this.count);
  }
  restore(snapshot: Uint8Array): void {
    this.count = snapshot[0] ?? 0;
  }
}
const machine = new Counter();
const config = { clusterId: 'c' };
await initMember({ config, machine });
const member = await startMember({ config, machine, log: (level, text) => console.log(level, text) });
const term: number = member.status().term;
const client = new RaftClient({ endpoints: ['127.0.0.1:1'], insecureLoopback: true, exactlyOnce: true });
const done: Uint8Array = (await client.propose(Uint8Array.of(term), { timeoutMs: 1000 })).result;
const kv: KvClient = new KvClient(client);
const cluster: PracticeCluster = await PracticeCluster.start({ machine: () => new Counter(), members: 3 });
for (const { name, run } of conformance({ create: () => new Counter(), commands: [done], queries: [done] })) run(), name;
console.log(kv, cluster.leader, CallError);
const streaming: StreamMachine = {
  name: 'streaming',
  apply: (command) => command,
  query: (request) => request,
  snapshotStream: () => ({ chunks: [done], close() {} }),
  async restoreStream(source) {
    for await (const chunk of source) console.log(chunk.length, await source.read(0));
  },
};
await startMember({ config, machine: streaming });
// @ts-expect-error A machine has a name.
await initMember({ config, machine: { apply: machine.apply } });
`;

describe('the library, installed from the package', function () {
  this.timeout(180_000);
  let root: string;

  before(() => {
    ensureBuilt();
    root = temporaryDirectory('raft-inspector-library-');
    const run = (program: string, words: string[], cwd: string): string => {
      const ran = spawnSync(program, words, { cwd, encoding: 'utf8' });
      assert.equal(ran.status, 0, ran.stderr);
      return ran.stdout;
    };
    run(process.execPath, ['scripts/types.mjs'], ROOT);
    run('npm', ['pack', '--ignore-scripts', '--pack-destination', root], ROOT);
    const [packed = ''] = fs.readdirSync(root).filter((name) => name.endsWith('.tgz'));
    run('tar', ['-xf', packed], root);
    // As an install lays it out: its own dependencies beside it, and none of those it was built with.
    const modules = path.join(root, 'node_modules');
    fs.mkdirSync(modules);
    fs.renameSync(path.join(root, 'package'), path.join(modules, 'raft-inspector'));
    const { dependencies } = JSON.parse(fs.readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as {
      dependencies: Record<string, string>;
    };
    for (const name of Object.keys(dependencies)) {
      const from = path.join(ROOT, 'node_modules', name);
      if (!fs.existsSync(from)) continue;
      fs.mkdirSync(path.dirname(path.join(modules, name)), { recursive: true });
      fs.symlinkSync(fs.realpathSync(from), path.join(modules, name));
    }
    fs.cpSync(path.join(ROOT, 'examples/bookings'), path.join(root, 'bookings'), { recursive: true });
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  it('comes with a tool that loads every command', () => {
    const installed = path.join(root, 'node_modules/raft-inspector');
    // One process runs all command lines. Its host would give `main` the checkout as the root of the package.
    const program = path.join(installed, 'host.js');
    const start = "export const main = (words) => own(words, new URL('./', import.meta.url));";
    fs.writeFileSync(program, `import { main as own } from './dist/cli/main.js';\n${start}\n`);
    assertLoadsEveryCommand((words) => runModule(program, words, { cwd: root }));

    // A command that only reads is started in a thread, from a script of its own.
    const member = path.join(ROOT, 'fixtures/native/v1-healthy/n1');
    const { code, stderr } = runNode([path.join(installed, 'bin/run.js'), 'inspect', 'member', member], { cwd: root });
    assert.equal(code, 0, stderr);
  });

  it("runs a stranger's state machine through the conformance suite and on three members", () => {
    const ran = spawnSync(process.execPath, ['--test', '--test-reporter', 'tap', 'bookings/'], {
      cwd: root,
      encoding: 'utf8',
    });
    assert.equal(ran.status, 0, ran.stdout);
    assert.match(ran.stdout, /^# pass 10$/m);
  });

  it('has types that a strict project compiles with, without skipLibCheck or the types of other packages', () => {
    fs.writeFileSync(path.join(root, 'service.mts'), CONSUMER);
    const flags = ['--noEmit', '--strict', '--target', 'es2023', '--module', 'nodenext'];
    const compiler = path.join(ROOT, 'node_modules/typescript/bin/tsc');
    const ran = spawnSync(process.execPath, [compiler, ...flags, 'service.mts'], {
      cwd: root,
      encoding: 'utf8',
    });
    assert.equal(ran.stdout, '');
    assert.equal(ran.status, 0, ran.stderr);
  });
});
