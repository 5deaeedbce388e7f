import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Decision } from '../../../../../src/engine/disk/recovery-target.ts';
import { CONSUL_ID, DAMAGE, SNAPSHOT_INDEX, unpackConsul } from '../../../../helpers/broken-consul.ts';
import { confItems, ID1, madeMember, UUID_SERVERS } from './made-members.ts';
import { decisionFor, failed, recover, removeAll, scratch, sourceAt, type Recovered } from './recover-directory.ts';

/** Recovers what one server left behind, damaged in one way. */
async function recovered(damage: keyof typeof DAMAGE, given: Partial<Decision> = {}): Promise<Recovered> {
  const directory = unpackConsul(path.join(scratch(), 'one'));
  DAMAGE[damage](directory);
  const source = sourceAt(directory);
  // The server does not start on it; a recovery can begin from it.
  if (damage === 'hiddenSnapshot') source.reading.report.startable = { ok: true };
  return recover(source, decisionFor(source, { serverId: CONSUL_ID, ...given }));
}

const changesOf = ({ draft }: Recovered): string[] => draft.changes.map((change) => `${change.kind} ${change.path}`);

describe('Consul: the log is written anew, with the one voter at its end', () => {
  afterEach(removeAll);

  it('a broken freelist does not come along', async () => {
    const result = await recovered('freelist');
    assert.deepEqual(failed(result.checks), []);
    assert.deepEqual(changesOf(result), ['replace raft/raft.db']);
    assert.equal(result.draft.kind, 'raft-append');
  });

  it('warns of a server that was off for too long, and removes the record of its last run', async () => {
    const directory = unpackConsul(path.join(scratch(), 'one'));
    const rulesAfter = (days: number): string[] => {
      const mark = { last_seen_unix: Math.floor(Date.now() / 1000) - days * 86_400 };
      fs.writeFileSync(path.join(directory, 'server_metadata.json'), JSON.stringify(mark));
      return sourceAt(directory).reading.findings.map(({ rule }) => rule);
    };
    assert.ok(!rulesAfter(6).includes('offline-too-long'));
    assert.ok(rulesAfter(8).includes('offline-too-long'));
    const source = sourceAt(directory);
    const result = await recover(source, decisionFor(source, { serverId: CONSUL_ID }));
    assert.deepEqual(failed(result.checks), []);
    assert.deepEqual(changesOf(result), ['remove server_metadata.json', 'replace raft/raft.db']);
    assert.match(result.draft.untestedServer ?? '', /Consul/);
  });

  it('damaged snapshots that hide a good one are taken out before the log is exchanged', async () => {
    const result = await recovered('hiddenSnapshot');
    assert.deepEqual(failed(result.checks), []);
    assert.deepEqual(
      changesOf(result).map((text) => text.replace(/\d{13}/, '')),
      [
        'remove raft/snapshots/3-80-/meta.json',
        'remove raft/snapshots/3-80-/state.bin',
        'remove raft/snapshots/3-75-/meta.json',
        'remove raft/snapshots/3-75-/state.bin',
        'replace raft/raft.db',
      ],
    );
  });

  for (const damage of ['missing', 'empty'] as const) {
    it(`raft.db is ${damage}: a new one begins behind the snapshot, in a term above it`, async () => {
      const { draft, checks, reading } = await recovered(damage);
      assert.deepEqual(failed(checks), []);
      assert.match(draft.notes[0] ?? '', /^LOST: every entry from 68 on, with raft\/raft\.db/);
      assert.deepEqual([reading.report.lastEntry, reading.report.hardState.currentTerm], [{ term: 3, index: 68 }, 3]);
    });
  }

  it('with a gap behind the snapshot it goes on from there once the rest is given up, and says first what is lost', async () => {
    await assert.rejects(recovered('gap'), { rule: 'not-startable' });
    const result = await recovered('gap', { inDoubt: 'drop', keepTo: SNAPSHOT_INDEX });
    assert.deepEqual(failed(result.checks), []);
    assert.deepEqual([result.draft.keepTo, result.draft.outcome.lastEntry.index], [SNAPSHOT_INDEX, SNAPSHOT_INDEX + 1]);
    assert.match(result.draft.notes[0] ?? '', /^LOST: entries 68\.\.\d+\. 68\.\.72 are missing/);
  });

  it('node-id is read as the server reads it, and written where it is missing or another', async () => {
    assert.deepEqual(changesOf(await recovered('upperCaseId')), ['replace raft/raft.db']);
    const result = await recovered('noNodeId');
    assert.deepEqual(changesOf(result), ['create node-id', 'replace raft/raft.db']);
    assert.equal(fs.readFileSync(path.join(result.directory, 'node-id'), 'utf8'), CONSUL_ID);
  });

  it('the id follows the raft protocol that the server is set to', async () => {
    const servers = UUID_SERVERS.slice(0, 1).map((server) => ({ ...server, id: server.address }));
    const directory = madeMember('raft/raft.db', { to: 20, servers }, confItems(2), { 'node-id': ID1 });
    const votersWith = async (given: Partial<Decision>): Promise<string[]> => {
      const source = sourceAt(directory);
      const { draft, checks } = await recover(source, decisionFor(source, given));
      assert.deepEqual(failed(checks), []);
      const hint = draft.startHints.join(' ');
      assert.equal(/raft_protocol = 2/.test(hint), given.raftProtocol === 2, hint);
      return draft.outcome.voters;
    };
    assert.deepEqual(await votersWith({}), [ID1], 'protocol 3 is the default of every server that still gets updates');
    assert.deepEqual(await votersWith({ serverId: '10.0.0.1:8300', raftProtocol: 3 }), [ID1]);
    assert.deepEqual(await votersWith({ raftProtocol: 2 }), ['10.0.0.1:8300']);
    assert.deepEqual(await votersWith({ raftProtocol: 2, selfAddress: 'b:1' }), ['b:1']);
    fs.rmSync(path.join(directory, 'node-id'));
    fs.mkdirSync(path.join(directory, 'serf'));
    assert.match((await votersWith({ serverId: '10.0.0.1:8300' }))[0] ?? '', /^[0-9a-f]{8}-/, 'a new one, in node-id');
  });

  it('keeps an id that the server has run with, whatever it looks like', async () => {
    const source = sourceAt(madeMember('raft/raft.db', { to: 20 }, confItems(2), { 'serf/local.snapshot': '' }));
    const { draft, checks } = await recover(source, decisionFor(source, { serverId: 'n1' }));
    assert.deepEqual([failed(checks), draft.outcome.voters], [[], ['n1']]);
  });

  it('a peers.json that lies there would be read first', async () => {
    const directory = unpackConsul(path.join(scratch(), 'one'));
    fs.writeFileSync(path.join(directory, 'raft/peers.json'), '[]');
    const source = sourceAt(directory);
    await assert.rejects(recover(source, decisionFor(source)), { rule: 'peers-json-present' });
  });
});
