// The data in these tests was written by a real OpenBao. See fixtures/openbao/README.md.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { bytesField, varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import { replayRules } from '../../../../../src/engine/products/hashicorp/data/replay.ts';
import { listKeyChanges } from '../../../../../src/engine/products/hashicorp/disk/vault-key-changes.ts';
import { VaultCommands } from '../../../../../src/engine/products/hashicorp/disk/vault-replay.ts';
import { readVaultState } from '../../../../../src/engine/products/hashicorp/disk/vault-state.ts';
import { readBeginning } from '../../../../../src/engine/products/hashicorp/disk/vault-transactions.ts';
import { planAdvance } from '../../../../../src/engine/products/hashicorp/recover/vault-advance.ts';
import { isLeaderRecord } from '../../../../../src/engine/products/hashicorp/recover/vault-leader.ts';
import { ROOT, runJson } from '../../../../helpers/cli.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { readStored, WholeLog } from '../../../../helpers/vault-logs.ts';

describe('the entries that a restore applies to vault.db itself', () => {
  let root: string;
  let whole: WholeLog;
  let rotation: { from: number; to: number };

  before(() => {
    root = temporaryDirectory('raft-inspector-advance-');
    for (const name of ['transactions-262', 'rotation-repository-262'])
      execFileSync('tar', ['-xzf', path.join(ROOT, `fixtures/openbao/${name}.tar.gz`), '-C', root]);
    whole = new WholeLog(path.join(root, 'bao-1'));
    rotation = listKeyChanges(whole.entries).at(-1) as typeof rotation;
  });
  after(() => fs.rmSync(root, { recursive: true }));

  /** A log in which this entry is replaced by an operation of a later version. */
  function withUnknown(index: number, after: number, to?: number) {
    const log = whole.between(after, to);
    const data = bytesField(1, varintField(1, 256));
    const entries = [...log.entries()].map((entry) => (entry.index === index ? { ...entry, data } : entry));
    return { last: log.last, entries: () => entries };
  }

  function review(after: number, log: ReturnType<WholeLog['between']>) {
    const file = fs.mkdtempSync(path.join(root, 'snapshot-'));
    fs.writeFileSync(path.join(file, 'state.bin'), whole.snapshotAt(after));
    return replayRules('vault').review({ base: { file, report: { index: after } as any }, log, binary: undefined }, []);
  }

  it('give the state of the cluster, and leave no transaction open, if the snapshot ends just before a rejected one', async () => {
    const commands = new VaultCommands();
    const beginnings = whole.entries.map((entry) => readBeginning(commands.read(entry)!) ?? Infinity);
    assert.ok(whole.rejected.length > 20);
    for (const rejected of whole.rejected) {
      const after = rejected - 1;
      const log = whole.between(after, rotation.from - 1);
      const advance = await planAdvance({ after, log, readState: async (write) => write(whole.snapshotAt(after)) });
      assert.ok(typeof advance === 'object' && advance !== null, `${rejected}: ${advance as string}`);
      const { index } = advance.to;
      assert.ok(index >= rejected && Math.min(...beginnings.slice(index, log.last.index)) >= index);
      const digests = (at: number) => new Map([...whole.stateAt(at)].map(([key, value]) => [key, zlib.crc32(value)]));
      const state = digests(after);
      for (const [key, { crc }] of advance.writes)
        if (crc === null) state.delete(key);
        else state.set(key, crc);
      assert.deepEqual(state, digests(index), `after entry ${after}`);
    }
  });

  it('are none if the server gets the whole log right', async () => {
    const log = whole.between(rotation.to);
    assert.equal(await planAdvance({ after: rotation.to, log, readState: () => assert.fail() }), null);
  });

  it('include a rotation of the unseal keys, and all conflicts before it', async () => {
    const into = path.join(root, 'restored');
    assert.deepEqual(await whole.restore(50, whole.between(50), into), []);
    assert.equal(readVaultState(into, 'vault.db')?.index, rotation.to);
    const expected = [...whole.stateAt(rotation.to)].filter(([key]) => !isLeaderRecord(Buffer.from(key)));
    assert.deepEqual(readStored(into), new Map(expected));
    assert.deepEqual(await review(50, whole.between(50)), []);
  });

  it('cannot end inside a rotation, where no key opens the data', async () => {
    assert.ok(rotation.to - rotation.from >= 3);
    for (let to = rotation.from; to < rotation.to; to++)
      await assert.rejects(review(50, whole.between(50, to)), {
        rule: 'unseal-keys-changed',
        hint: new RegExp(`--until ${rotation.from - 1} `),
      });
  });

  it('cannot cross an entry that is not understood', async () => {
    const [first = 0, second = 0] = whole.rejected;
    await assert.rejects(review(50, withUnknown(first, 50)), { rule: 'unseal-keys-changed' });
    const spanning = whole.rejected.find((index) => whole.rejected.includes(index + 1)) ?? second;
    const findings = await review(spanning - 1, withUnknown(spanning, spanning - 1, rotation.from - 1));
    assert.deepEqual(
      findings.map(({ rule }) => rule),
      ['transaction-in-doubt', 'undecodable-entry'],
    );
  });

  it('are named with their keys, in a repository that an earlier release has shipped across a rotation', () => {
    const repo = ['--repo', path.join(root, 'repo')];
    const verified = runJson(['snapshot', 'verify', ...repo]);
    const [change, ...others] = verified.envelope.findings;
    assert.deepEqual([verified.code, change?.rule, others], [0, 'unseal-keys-changed', []]);
    const [, before] = /up to entry (\d+) needs the former unseal keys.* 2 of the 3 unseal keys/.exec(change!.message)!;

    const restore = (into: string, ...more: string[]) => {
      const server = ['--id', 'one', '--address', '127.0.0.1:8201', '--into', path.join(root, into)];
      const { code, envelope } = runJson<any>(['snapshot', 'restore', ...repo, ...server, '--execute', ...more]);
      assert.equal(code, 0, JSON.stringify(envelope.error));
      const seal = JSON.parse(readStored(path.join(root, into)).get('core/seal-config')!.toString());
      return [envelope.data.snapshot.needs[0].shares, seal.secret_shares];
    };
    assert.deepEqual(restore('former', '--until', before!), [1, 1]);
    assert.deepEqual(restore('newest'), [3, 3]);
  });
});
