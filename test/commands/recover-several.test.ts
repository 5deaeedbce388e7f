import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { ApplyReport, RecoveryStatus, UndoReport } from '../../src/engine/model/apply-report.ts';
import { unpackMember } from '../helpers/corpus.ts';
import { ensureBuilt, runJson } from '../helpers/cli.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { treeFingerprint } from '../helpers/tree-fingerprint.ts';
import { isolationMissing } from '../helpers/without-network.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const VOTERS = {
  'consul-1': '5a898d6a-a0f4-4e29-8865-e01ca3b1129a',
  'consul-2': '53f30bd7-ce89-436c-a3a8-05753dad1bd3',
  'consul-3': '2bf25ea7-5d28-4aa1-87c6-51ca5621d3cd',
};
const HERE = ['consul-2', 'consul-3'] as const;

interface Ran<T> {
  code: number | null;
  data: T;
  next: string[];
  error?: { message: string };
}

/** Two of three voters lie on this host, and all of them get new addresses. */
describe('a plan for several disks', function () {
  this.timeout(240_000);
  before(ensureBuilt);
  let root: string;
  let original: string[];
  let confirm: string;

  function run<T>(...words: string[]): Ran<T> {
    const { code, envelope } = runJson<T>(['recover', ...words], { cwd: root });
    return { code, ...envelope };
  }
  const content = (): string[] =>
    HERE.flatMap((name) => treeFingerprint(path.join(root, name), 'bytes')).map((line) =>
      line.replaceAll(/ [cm]time=\d+/g, ''),
    );
  const states = <T extends { state: string; dataDir: string; further?: { state: string; dataDir: string }[] }>({
    data,
  }: Ran<T>): string[] =>
    [data, ...(data.further ?? [])].map((value) => `${path.basename(value.dataDir)} ${value.state}`).sort();

  beforeEach(function () {
    skipWithout(this, isolationMissing());
    root = temporaryDirectory('raft-inspector-several-');
    for (const name of HERE) {
      execFileSync('cp', ['-a', unpackMember('consul/quorum-loss-187', name), path.join(root, name)]);
      // Those servers had their ids from the command line; without either, none of them would lead again.
      fs.writeFileSync(path.join(root, name, 'node-id'), VOTERS[name]);
    }
    original = content();
    const moved = Object.values(VOTERS).flatMap((id, at) => ['--new-address', `${id}=127.0.0.1:3100${at}`]);
    const { code, data, next } = run<{ planId: string }>('plan', ...HERE, ...moved);
    assert.deepEqual([code, next.length], [0, 1], 'one command carries it out');
    confirm = data.planId.slice(0, 8);
  });
  afterEach(() => root === undefined || fs.rmSync(root, { recursive: true, force: true }));

  it('one run changes every disk that lies here, and one takes all of them back', () => {
    assert.deepEqual(states(run<ApplyReport>('apply')), ['consul-2 preview', 'consul-3 preview']);
    const done = run<ApplyReport>('apply', '--execute', '--confirm', confirm, '--backup-dir', 'kept');
    assert.deepEqual([done.code, states(done)], [0, ['consul-2 applied', 'consul-3 applied']]);
    assert.equal(new Set([done.data, ...(done.data.further ?? [])].map((omit) => omit.backup?.path)).size, 2);
    assert.deepEqual(states(run<RecoveryStatus>('status')), ['consul-2 applied', 'consul-3 applied']);
    const listed = run<{ undoable: unknown[] }>('undo');
    assert.deepEqual([listed.data.undoable.length, listed.next.length], [2, 1]);
    const back = run<UndoReport>('undo', confirm, '--execute');
    assert.deepEqual([back.code, states(back)], [0, ['consul-2 undone', 'consul-3 undone']]);
    assert.deepEqual(content(), original);
  });

  it('one that is refused keeps all of them as they are; what was done by itself is left out', () => {
    const odd = path.join(root, 'consul-2/raft/odd');
    fs.writeFileSync(odd, 'x');
    const refused = run<ApplyReport>('apply', '--execute', '--confirm', confirm);
    assert.deepEqual([refused.code, states(refused)], [7, ['consul-2 preview', 'consul-3 preview']]);
    fs.rmSync(odd);
    assert.deepEqual(content(), original);
    const ran = run<ApplyReport>('apply', '--data', 'consul-2', '--execute', '--confirm', confirm);
    assert.deepEqual(states(ran), ['consul-2 applied']);
    const rest = run<ApplyReport>('apply', '--execute', '--confirm', confirm);
    assert.deepEqual([rest.code, states(rest)], [0, ['consul-2 already-applied', 'consul-3 applied']]);
  });

  it('a disk on another host is named, with the command to type there', () => {
    fs.renameSync(path.join(root, 'consul-2'), path.join(root, 'elsewhere'));
    const { data } = run<ApplyReport>('apply');
    assert.deepEqual([path.basename(data.dataDir), data.further], ['consul-3', undefined]);
    assert.deepEqual(
      data.elsewhere?.map((value) => [value.label, value.command.replace(fs.realpathSync(root), '')]),
      [['consul-2', 'raft-inspector recover apply plan.json --data /consul-2']],
    );
  });
});
