import assert from 'node:assert/strict';
import path from 'node:path';
import { BoltFile } from '../../../../../src/engine/formats/bbolt/file.ts';
import { FileSource } from '../../../../../src/engine/system/file-source.ts';
import { writeFreshBolt } from '../../../../../src/engine/formats/bbolt/write/fresh-file.ts';
import { bytesField, varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import type { Decision } from '../../../../../src/engine/disk/recovery-target.ts';
import { writeRaftWal } from '../../../../helpers/raft-wal-writer.ts';
import { withVaultState } from '../../../../helpers/vault-disks.ts';
import { confItems, logEntries, madeMember, SERVERS, UUID_SERVERS, withSnapshot } from './made-members.ts';
import { decisionFor, failed, recover, removeAll, scratch, sourceAt, type Recovered } from './recover-directory.ts';

const NEW = { n1: '10.9.0.1:7000', n2: '10.9.0.2:7000', n3: 'third.example:7000' };

async function move(directory: string, given: Partial<Decision> = {}): Promise<Recovered> {
  const source = sourceAt(directory);
  return recover(source, decisionFor(source, { serverId: 'n1', newAddresses: NEW, ...given }));
}

const addresses = ({ reading }: Recovered): (string | undefined)[] =>
  (reading.report.confState?.members ?? []).map((member) => member.addresses[0]);

function entriesOf(directory: string): Map<string, string> {
  using source = FileSource.open(path.join(directory, 'raft.db'));
  const items = BoltFile.open(source).bucket('logs')?.items() ?? [];
  return new Map([...items].map(({ key, value }) => [key.toString('hex'), value.toString('hex')]));
}

describe('all addresses changed: every voter stays', () => {
  afterEach(removeAll);

  it('names each server at its new address, and changes nothing else in the log', async () => {
    const directory = madeMember('raft.db', { to: 60, form: 'binary' }, confItems(4, { term: 4, candidate: 'old:1' }));
    const result = await move(directory);
    assert.deepEqual(failed(result.checks), []);
    const { draft, reading } = result;
    assert.deepEqual(addresses(result), Object.values(NEW));
    assert.deepEqual(
      [draft.kind, draft.outcome.memberId, draft.outcome.voters, draft.fences, draft.joins],
      ['raft-addresses', 'n1', ['n1', 'n2', 'n3'], [], []],
    );
    assert.deepEqual(reading.report.lastEntry, { term: 2, index: 60 });
    assert.deepEqual(reading.report.hardState, { currentTerm: 4, votedFor: 'old:1', commitIndex: null });
    const [old, now] = [entriesOf(directory), entriesOf(result.directory)];
    const changed = [...now].filter(([key, value]) => old.get(key) !== value);
    assert.equal(changed.length, 1, 'the configuration alone');
  });

  it('gives equal entries on disks that held equal ones, whatever else they hold', async () => {
    const recovered = await move(madeMember('raft.db', { to: 60 }, confItems(4)));
    const two = await move(madeMember('raft.db', { to: 41 }, confItems(9)), { serverId: 'n2', highestTerm: 12 });
    const [long, short] = [entriesOf(recovered.directory), entriesOf(two.directory)];
    for (const [key, value] of short) assert.equal(value, long.get(key));
    assert.deepEqual(
      [recovered.draft.outcome.termAbove, two.draft.outcome.termAbove],
      [4, 9],
      'each keeps its own term',
    );
  });

  it('a configuration in a snapshot counts where the log has none behind it', async () => {
    const directory = withSnapshot(madeMember('raft.db', { from: 50, to: 60 }, confItems(4)), 55);
    const result = await move(directory);
    assert.deepEqual(failed(result.checks), []);
    assert.deepEqual(addresses(result), Object.values(NEW));
    assert.deepEqual(
      result.draft.changes.map((change) => change.path),
      ['snapshots/2-55-1773000000000/meta.json'],
    );
  });

  for (const below of ['wal', 'raft/wal']) {
    it(`raft-wal in ${below}: the open segment is written anew`, async () => {
      const directory = path.join(scratch(), 'n1');
      writeRaftWal(path.join(directory, below), {
        segments: [{ baseIndex: 1, id: 0, batches: [logEntries(1, 20), logEntries(21, 25)] }],
        currentTerm: 4,
      });
      if (below !== 'wal') withVaultState(directory, SERVERS);
      const result = await move(directory);
      assert.deepEqual(failed(result.checks), []);
      assert.deepEqual(addresses(result), Object.values(NEW));
      assert.equal(result.reading.report.log.entries, 25);
    });
  }

  it('Vault keeps the configuration in vault.db as well', async () => {
    const directory = madeMember('raft/raft.db', { to: 60 }, confItems(4), { 'node-id': 'n1' });
    const servers = SERVERS.map(({ id, address }) =>
      bytesField(2, Buffer.concat([varintField(1, 0), bytesField(2, id), bytesField(3, address)])),
    );
    const config: [Buffer, Buffer][] = [
      [Buffer.from('latest_config'), Buffer.concat([varintField(1, 1), ...servers])],
      [Buffer.from('latest_indexes'), Buffer.concat([varintField(1, 2), varintField(2, 60)])],
    ];
    const secret: [Buffer, Buffer] = [Buffer.from('core/keyring'), Buffer.alloc(9000, 7)];
    writeFreshBolt(path.join(directory, 'vault.db'), [
      { name: 'config', items: config },
      { name: 'data', items: [secret] },
    ]);
    const result = await move(directory);
    assert.deepEqual(failed(result.checks), []);
    assert.deepEqual(addresses(result), Object.values(NEW));
    assert.deepEqual(
      result.draft.changes.map((change) => change.path),
      ['vault.db', 'raft/raft.db'],
    );
    using source = FileSource.open(path.join(result.directory, 'vault.db'));
    assert.deepEqual(BoltFile.open(source).bucket('data')?.get('core/keyring'), secret[1]);
  });

  it('an id that is an address follows it', async () => {
    const servers = SERVERS.map((server) => ({ ...server, id: server.address }));
    const directory = madeMember('raft.db', { to: 60, servers }, confItems(4), { 'db.sqlite': '' });
    const [a = '', b = '', c = ''] = servers.map(({ id }) => id);
    const { draft } = await move(directory, { serverId: a, newAddresses: { [a]: 'x:1', [b]: 'y:1', [c]: 'z:1' } });
    assert.deepEqual([draft.outcome.memberId, draft.outcome.voters], ['x:1', ['x:1', 'y:1', 'z:1']]);
  });

  it('refuses addresses that leave somebody out, or cannot be right', async () => {
    const directory = madeMember('raft.db', { to: 60 }, confItems(4));
    const rejects = (newAddresses: Record<string, string>, rule: string): Promise<void> =>
      assert.rejects(move(directory, { newAddresses }), { rule });
    await rejects({ n1: 'a:1', n2: 'b:1' }, 'addresses-incomplete');
    await rejects({ n1: 'a:1', n2: 'b:1', typo: 'c:1' }, 'addresses-incomplete');
    await rejects({ ...NEW, n3: 'http://c:1' }, 'address-invalid');
    await rejects({ ...NEW, n3: NEW.n1 }, 'address-invalid');
    const servers = UUID_SERVERS.map((server) => ({ ...server, id: server.address }));
    const consul = madeMember('raft/raft.db', { to: 60, servers }, confItems(4), { 'serf/local.snapshot': '' });
    const moves = Object.fromEntries(servers.map(({ id }, at) => [id, `h${at}:1`]));
    await assert.rejects(move(consul, { newAddresses: moves }), { rule: 'raft-protocol-unknown' });
    assert.deepEqual(
      (await move(consul, { newAddresses: moves, raftProtocol: 2 })).draft.outcome.voters,
      Object.values(moves),
    );
  });
});
