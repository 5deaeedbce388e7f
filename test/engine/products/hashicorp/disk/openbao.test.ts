// The data in these tests was written by a real OpenBao. See fixtures/openbao/README.md.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { bytesField, varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import type { LogEntry } from '../../../../../src/engine/model/reading.ts';
import { replayRules } from '../../../../../src/engine/products/hashicorp/data/replay.ts';
import { decodeVaultEntry } from '../../../../../src/engine/products/hashicorp/disk/commands.ts';
import { raftBoltdbReader } from '../../../../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { replayVaultLog, VaultCommands } from '../../../../../src/engine/products/hashicorp/disk/vault-replay.ts';
import { TransactionJudge } from '../../../../../src/engine/products/hashicorp/disk/vault-transactions.ts';
import { buildVaultState } from '../../../../../src/engine/products/hashicorp/recover/vault-rebuild.ts';
import { ROOT, runCli } from '../../../../helpers/cli.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const FAILED_REQUESTS = 27;

describe('the log of OpenBao', () => {
  let root: string;
  let dataDir: string;
  let entries: LogEntry[];
  const read = () => raftBoltdbReader.read(dataDir, {});
  const review = (log: readonly LogEntry[]) =>
    replayRules('vault').review({ base: null, binary: undefined, log: { last: log.at(-1)!, entries: () => log } }, []);

  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-openbao-');
    execFileSync('tar', ['-xzf', path.join(ROOT, 'fixtures/openbao/transactions-262.tar.gz'), '-C', root]);
    dataDir = path.join(root, 'bao-1');
    entries = [];
    for (const record of read().records())
      if (record.type === 'entry') entries.push({ ...record, data: Buffer.from(record.data) });
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it('has as many rejected transactions as the clients saw', () => {
    const [commands, judge] = [new VaultCommands(), new TransactionJudge()];
    const outcomes = entries.map((entry) => judge.apply(entry.index, commands.read(entry)!));
    assert.deepEqual(
      outcomes.filter((outcome) => outcome !== 'applied'),
      Array(FAILED_REQUESTS).fill('rejected'),
    );
  });

  it('gives the state that the server had, if vault.db is lost', () => {
    const { health, state, lastEntry } = read().report;
    assert.equal(health, 'ok');
    fs.rmSync(path.join(dataDir, 'vault.db'));
    assert.deepEqual(
      read().findings.map(({ rule }) => rule),
      ['vault-state-missing'],
    );
    buildVaultState(dataDir, dataDir, { file: 'vault.db', keys: state!.keys! }, lastEntry);
    const rebuilt = read().report.state;
    assert.ok(state!.hash !== null);
    assert.deepEqual([rebuilt?.keys, rebuilt?.hash], [state!.keys, state!.hash]);
  });

  it('is shown as that of OpenBao, by the state or else by the log, and keeps its released name in JSON', () => {
    for (const lost of ['', 'vault.db']) {
      if (lost !== '') fs.rmSync(path.join(dataDir, lost));
      assert.deepEqual(read().report.software, { name: 'vault', version: null, fork: 'openbao' });
      const { stdout, stderr } = runCli(['inspect', 'member', dataDir]);
      assert.match(stdout, / openbao {2}no cluster id/);
      assert.doesNotMatch(stdout + stderr, /Vault/);
    }
  });

  it('is named in findings and refusals, and in evidence that can be read again', () => {
    assert.match(runCli(['inspect', 'keys', dataDir]).stderr, /OpenBao has no plain keys/);
    const evidence = path.join(root, 'bao-1.json');
    assert.equal(runCli(['recover', 'collect', dataDir, '-o', evidence], { cwd: root }).code, 0);
    assert.match(runCli(['recover', 'pick', evidence]).stdout, / openbao {2}no cluster id/);
    fs.writeFileSync(path.join(dataDir, 'raft/peers.json'), '{');
    fs.rmSync(path.join(dataDir, 'raft/raft.db'));
    const messages = read().findings.map(({ message }) => message);
    assert.match(messages.join('\n'), /OpenBao starts without complaint[^]*OpenBao does not start while/);
  });

  it('gives no wrong value, wherever it was compacted', () => {
    const whole = replayVaultLog(entries).writes;
    for (let from = 1; from < entries.length; from += 1)
      for (const [key, write] of replayVaultLog(entries.slice(from)).writes)
        assert.deepEqual(write, whole.get(key), `${key}, from entry ${from + 1}`);
  });

  it('is shown with the writes of a transaction as conditional, and without its checks', () => {
    const shown = entries.map(decodeVaultEntry);
    assert.ok(!shown.some(({ undecodable }) => undecodable));
    const nested = shown.flatMap((entry) => (entry.op === 'txn' ? entry.nested! : []));
    assert.deepEqual(new Set(nested.map(({ op, branch }) => `${branch} ${op}`)), new Set(['then put', 'then delete']));
  });

  it('asks for a snapshot at the rotation of the unseal keys', () => {
    const rotations = entries.slice(50).filter((entry) => replayRules('vault').needsSnapshot(entry));
    assert.ok(rotations.length > 0 && rotations[0]!.index > entries.length - 20);
  });

  it('is not called harmless if it has an operation of a later version', async () => {
    const later = { ...entries.at(-1)!, kind: 'command', data: bytesField(1, varintField(1, 256)) };
    assert.equal(decodeVaultEntry(later).undecodable, true);
    assert.equal((await review([later]))[0]?.rule, 'undecodable-entry');
  });
});
