import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { BoltFile } from '../../../../../src/engine/formats/bbolt/file.ts';
import { FileSource } from '../../../../../src/engine/system/file-source.ts';
import { VaultCommands } from '../../../../../src/engine/products/hashicorp/disk/vault-replay.ts';
import { raftBoltdbReader } from '../../../../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { bytesField, varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import type { PickReport } from '../../../../../src/engine/model/pick-report.ts';
import type { LogEntry, MemberReading } from '../../../../../src/engine/model/reading.ts';
import { peersJsonTarget } from '../../../../../src/engine/products/hashicorp/recover/peers-json.ts';
import { runCli, runJson } from '../../../../helpers/cli.ts';
import { layVaultDisk, type MadeVault, sealedValue, vaultPairs, zeroPage } from '../../../../helpers/vault-disks.ts';
import { decisionFor, failed, recover, removeAll, sourceAt } from '../recover/recover-directory.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const ALONE: MadeVault = { voters: 1, last: 120, valueBytes: 9000 };

const stateFile = (directory: string): string => path.join(directory, 'vault.db');
const read = (directory: string): MemberReading => raftBoltdbReader.read(directory, {});
const faultsOf = ({ findings }: MemberReading): string[] => [
  ...new Set(findings.filter(({ severity }) => severity !== 'info').map(({ rule, severity }) => `${severity} ${rule}`)),
];

function pairsIn(directory: string): Map<string, Buffer> {
  using source = FileSource.open(stateFile(directory));
  const pairs = new Map<string, Buffer>();
  for (const { key, value } of BoltFile.open(source).bucket('data')?.items() ?? [])
    pairs.set(key.toString(), Buffer.from(value));
  return pairs;
}

/** Where the value that entry `index` wrote begins in a file. */
const valueAt = (file: string, index: number): number => fs.readFileSync(file).indexOf(sealedValue(`a ${index}`, 32));

const ACCIDENTS: Record<string, (file: string) => void> = {
  'the first page of a leaf is zeros': (file) => zeroPage(file, 2 * 4096),
  'a page inside a value is zeros': (file) => zeroPage(file, valueAt(file, 55) + 4500),
  'it is cut in half': (file) => fs.truncateSync(file, fs.statSync(file).size / 2),
  'it is empty': (file) => fs.truncateSync(file, 0),
  'it is missing': (file) => fs.rmSync(file),
};

describe('vault.db is checked (made disks)', () => {
  let root: string;
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-vault-')));
  afterEach(() => {
    removeAll();
    fs.rmSync(root, { recursive: true, force: true });
  });
  const disk = (made: MadeVault, name = 'v1'): string => layVaultDisk(path.join(root, name), made);

  it('counts and hashes a sound file, and reports its progress', () => {
    const told: string[] = [];
    const reading = raftBoltdbReader.read(disk(ALONE), { progress: (_done, _total, what) => void told.push(what) });
    assert.deepEqual([faultsOf(reading), reading.report.serverStarts], [[], true]);
    assert.equal(reading.report.state?.keys, vaultPairs(ALONE, 120).size);
    assert.ok(told.includes('vault.db'));
    assert.equal(read(disk({ ...ALONE, first: 90 }, 'compacted')).report.state?.hash, reading.report.state?.hash);
    assert.notEqual(read(disk({ ...ALONE, cluster: 'b' }, 'other')).report.state?.hash, reading.report.state?.hash);
  });

  it('gives no hash for a state that holds a write from after its applied index', () => {
    const edit: MadeVault['edit'] = (pairs) => pairs.set('logical/key-56', sealedValue('a 56', 200));
    const [exact, ahead] = [
      read(disk({ last: 58, applied: 55 })),
      read(disk({ last: 58, applied: 55, edit }, 'ahead')),
    ];
    assert.deepEqual([faultsOf(exact), typeof exact.report.state?.hash], [[], 'string']);
    assert.deepEqual([faultsOf(ahead), ahead.report.state?.hash], [[], null]);
  });

  for (const [name, happen] of Object.entries(ACCIDENTS)) {
    it(`is rebuilt from a complete log when ${name}`, async () => {
      const directory = disk(ALONE);
      happen(stateFile(directory));
      const source = sourceAt(directory);
      const { report } = source.reading;
      assert.deepEqual([report.software?.name, report.health, report.startable], ['vault', 'damaged', { ok: true }]);
      assert.notEqual(report.serverStarts, true);
      assert.equal(runJson<PickReport>(['recover', 'pick', directory]).envelope.data.nothingToRecover, undefined);
      const result = await recover(source, decisionFor(source, { serverId: 'v1' }));
      assert.deepEqual(failed(result.checks), []);
      assert.deepEqual(pairsIn(result.directory), vaultPairs(ALONE, 120));
    });

    it(`names the way out when the log is compacted and ${name}`, () => {
      const directory = disk({ ...ALONE, first: 90 });
      happen(stateFile(directory));
      const { code, envelope } = runJson(['recover', 'plan', directory], { cwd: root });
      assert.equal(code, 9);
      assert.match(envelope.error?.message ?? '', /vault\.db .* no longer holds entries 1\.\.89/);
      assert.match(envelope.error?.hint ?? '', /raft-inspector snapshot restore .* --into /);
    });
  }

  it('is enough for a recovery when no entry of the log can be read', async () => {
    const directory = disk(ALONE);
    const log = path.join(directory, 'raft/raft.db');
    for (const { byteOffset } of Array.from(read(directory).records())) zeroPage(log, byteOffset);
    const source = sourceAt(directory);
    const result = await recover(source, decisionFor(source, { serverId: 'v1' }));
    assert.deepEqual(failed(result.checks), []);
    assert.deepEqual(pairsIn(result.directory), vaultPairs(ALONE, 120));
  });

  it('lets the other two members go on, and has the damaged one replaced', () => {
    const places = [0, 1, 2].map((node) => disk({ node }, `v${node + 1}`));
    zeroPage(stateFile(places[0] ?? ''), 2 * 4096);
    const { source, nothingToRecover } = runJson<PickReport>(['recover', 'pick', ...places]).envelope.data;
    assert.deepEqual([source, nothingToRecover?.start, nothingToRecover?.replace], ['v2', ['v2', 'v3'], ['v1']]);
    const fsck = runCli(['inspect', 'fsck', places[0] ?? '']);
    assert.match(fsck.stdout, /state +FAIL[^]*vault\.db, byte 8192/);
  });

  it('refuses to choose when a value differs from the log, since either may be wrong', () => {
    const edits: NonNullable<MadeVault['edit']>[] = [
      (pairs) => pairs.set('logical/key-55', sealedValue('other', 200)),
      (pairs) => pairs.delete('logical/key-55'),
      (pairs) => pairs.set('logical/key-49', sealedValue('deleted', 200)),
    ];
    for (const edit of edits) {
      const reading = read(disk({ edit }));
      assert.ok(faultsOf(reading).includes('error vault-state-differs'));
      assert.equal(reading.report.startable.ok, false);
    }
  });

  it('never rebuilds from a log in which a value is zeros', () => {
    const directory = disk(ALONE);
    const log = path.join(directory, 'raft/raft.db');
    zeroPage(log, valueAt(log, 55) + 4500);
    assert.deepEqual(faultsOf(read(directory)), ['warn log-value-zeroed']);
    fs.rmSync(stateFile(directory));
    assert.match(JSON.stringify(read(directory).report.startable), /entry 55 of the log is damaged too/);
  });

  it('tells an older copy from a member that was stopped at work', () => {
    const faults = (made: MadeVault): string[] => faultsOf(read(disk({ applied: 40, ...made })));
    assert.deepEqual(faults({ applied: 55 }), []);
    assert.deepEqual(faults({ rotateAt: 45 }), []);
    assert.deepEqual(faults({ nextTermAt: 45 }), ['warn vault-state-behind']);
    assert.deepEqual(faults({ nextTermAt: 45, voters: 1 }), ['error vault-state-older']);
    assert.deepEqual(faults({ rekeyAt: 45 }), ['error vault-state-older']);
    assert.deepEqual(faults({ rekeyAt: 45, first: 30 }), ['error vault-state-behind']);
    assert.equal(read(disk({ applied: 20, first: 30 })).report.startable.ok, false);
  });

  it('goes on from an older copy that the log does not join only when the loss is accepted', () => {
    const directory = disk({ voters: 1, applied: 20, first: 30 });
    const { loss, nothingToRecover } = runJson<PickReport>(['recover', 'pick', directory]).envelope.data;
    assert.deepEqual([loss.verdict, loss.missing, nothingToRecover], ['certain', { from: 21, to: 60 }, undefined]);
    assert.equal(runCli(['recover', 'plan', directory], { cwd: root }).code, 4);
    const planned = runCli(['recover', 'plan', directory, '--override', 'certain-loss'], { cwd: root });
    assert.equal(planned.code, 0, planned.stderr);
  });

  it('does not rebuild a file whose disk may only be unmounted', () => {
    const directory = disk(ALONE);
    fs.rmSync(stateFile(directory));
    fs.symlinkSync(path.join(root, 'unmounted/vault.db'), stateFile(directory));
    assert.match(JSON.stringify(read(directory).report.startable), /may not be mounted/);
  });

  it('reads a copy of the log alone without an error, and does not offer to start it', () => {
    const alone = path.join(root, 'copy');
    fs.renameSync(path.join(disk(ALONE), 'raft'), alone);
    const { report } = read(alone);
    assert.deepEqual([report.software?.name, report.health, report.startable.ok], ['vault', 'ok', false]);
  });

  it('fails the check of a peers.json plan that would keep a damaged file', async () => {
    const source = sourceAt(disk(ALONE));
    const { draft, directory } = await recover(source, decisionFor(source, { serverId: 'v1' }));
    assert.equal(draft.kind, 'peers-json');
    zeroPage(stateFile(directory), 2 * 4096);
    const [line] = await peersJsonTarget.check(directory, draft.outcome, draft.parameters);
    assert.deepEqual([line?.name, line?.ok], ['read back', false]);
  });

  it('puts a command together from its parts, and drops the parts of an earlier leader', () => {
    const command = bytesField(1, Buffer.concat([varintField(1, 2), bytesField(3, 'key'), bytesField(4, 'value')]));
    const part = (term: number, sequence: number): LogEntry => ({
      type: 'entry',
      index: 0,
      term,
      kind: 'command',
      file: '',
      byteOffset: 0,
      bytes: 0,
      data: sequence === 0 ? command.subarray(0, 5) : command.subarray(5),
      extensions: Buffer.concat([varintField(1, 7), varintField(2, sequence), varintField(3, 2)]),
    });
    const commands = new VaultCommands();
    assert.deepEqual([commands.writesOf(part(2, 0)), commands.writesOf(part(3, 1))], [[], null]);
    assert.deepEqual(commands.writesOf(part(4, 0)), []);
    assert.deepEqual(commands.writesOf(part(4, 1)), [{ key: 'key', value: Buffer.from('value') }]);
  });
});
