import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { encode } from '@msgpack/msgpack';
import type { RestoreRequest } from '../../../../src/engine/disk/restore-recipe.ts';
import type { ReplicatedEntry } from '../../../../src/engine/model/reading.ts';
import { restoreSnapshot } from '../../../../src/engine/operations/restore/restore.ts';
import { host } from '../../../../src/engine/products/hashicorp/host.ts';
import { chooseLogStore } from '../../../../src/engine/products/hashicorp/log-store-setting.ts';
import { writeWalStore } from '../../../../src/engine/products/hashicorp/write/wal-store.ts';
import { addSettings } from '../../../../src/engine/sites/settings/documents.ts';
import { parseHcl } from '../../../../src/engine/sites/settings/hcl.ts';
import { writeRaftArchive } from '../../../helpers/raft-archive.ts';
import { removeAll, scratch, sourceAt } from '../../products/hashicorp/recover/recover-directory.ts';

const WAL = 'raft_logstore { backend = "wal" }';
const settingsOf = (...files: string[]) =>
  files.reduce((settings, text) => addSettings(settings, parseHcl(text), 'server.hcl'), new Map<string, string>());

describe('the log store that the settings of a server name', () => {
  const vault = (more: string) => `storage "raft" { path = "/data" ${more} }`;
  const TUNED = 'raft_logstore { wal { segment_size_mb = 8 } }';

  it('follows the way in which each product merges its files', () => {
    for (const [kind, store, ...files] of [
      ['consul', 'raft-boltdb', 'server = true'],
      ['consul', 'raft-wal', WAL, TUNED],
      ['consul', 'raft-boltdb', WAL, 'raft_logstore { backend = "boltdb" }'],
      ['nomad', 'raft-boltdb', WAL],
      ['nomad', 'raft-wal', `server { ${WAL} }`, 'server { enabled = true }'],
      ['nomad', 'raft-boltdb', `server { ${WAL} }`, `server { ${TUNED} }`],
      ['vault', 'raft-wal', vault('raft_wal = true')],
      ['vault', 'raft-wal', vault('raft_wal = "1"')],
      ['vault', 'raft-boltdb', vault('raft_wal = "false"')],
      ['vault', 'raft-boltdb', vault('raft_wal = true'), vault('')],
    ] as const)
      assert.equal(chooseLogStore(kind, settingsOf(...files)), store, `${kind}: ${files.join(', ')}`);
  });

  it('is never raft-wal for OpenBao, which would ignore that log', () => {
    const stores = host.servers
      .find(({ kind }) => kind === 'vault')!
      .programs.map((program) => {
        const settings = settingsOf(vault('raft_wal = true'));
        program.addImpliedSettings(settings, { environment: new Map(), words: [], flags: [] });
        return chooseLogStore('vault', settings);
      });
    assert.deepEqual(stores, ['raft-wal', 'raft-boltdb', 'raft-boltdb']);
  });
});

describe('a restore for a server on raft-wal', () => {
  afterEach(removeAll);
  const STATES = {
    consul: [encode({ LastIndex: 5 }), Buffer.of(2), encode({ Key: 'a' })],
    nomad: [encode({}), Buffer.of(2), encode({ Key: 'jobs', Value: 1 })],
  };

  async function restore(kind: keyof typeof STATES, given: Partial<RestoreRequest>, act = true) {
    const state = Buffer.concat(STATES[kind]);
    const file = await writeRaftArchive(path.join(scratch(), 'night.snap'), { bytes: state.length, chunks: [state] });
    const member = { name: undefined, id: 'abcdef00-0000-4000-8000-000000000001', addresses: ['127.0.0.1:8300'] };
    const into = path.join(scratch(), 'new');
    return restoreSnapshot({
      file,
      into,
      ...member,
      bumpRevision: null,
      overrides: [],
      now: new Date(),
      act,
      ...given,
    });
  }
  const listEntries = (directory: string) =>
    Array.from(sourceAt(directory).reading.records(), (entry) =>
      entry.type === 'entry' ? [entry.index, entry.kind, Buffer.from(entry.data), entry.extensions?.length] : entry,
    );

  for (const [kind, text, raft] of [
    ['consul', WAL, 'raft'],
    ['nomad', `server { ${WAL} }`, 'server/raft'],
  ] as const)
    it(`of ${kind} has the same log as in raft.db, no raft.db, and a start command that opens it`, async () => {
      const { snapshot } = await restore(kind, {}, false);
      const [index, term] = [snapshot.index!, snapshot.term! + 1];
      const entries = [
        { index: index + 1, term, kind: 'confChange', data: Buffer.from('old voters') },
        { index: index + 2, term, kind: 'command', data: Buffer.of(2, 0x80), extensions: Buffer.from('part') },
      ] as ReplicatedEntry[];
      const log = { last: { index: index + 2, term }, entries: () => entries };
      const bolt = await restore(kind, { log });
      const wal = await restore(kind, { log, server: { host: 'n1', settings: settingsOf(text) } });
      const { store, hardState } = sourceAt(wal.into).reading.report;
      assert.deepEqual([store, hardState.currentTerm], ['raft-wal', term]);
      assert.equal(fs.existsSync(path.join(wal.into, raft, 'raft.db')), false);
      assert.deepEqual(listEntries(wal.into), listEntries(bolt.into));
      assert.deepEqual([wal.start.includes(WAL), bolt.start.includes(WAL)], [true, false]);
    });

  it("has the layout of Nomad's own data_dir at and beside that directory, but not in a copy", async () => {
    const settings = settingsOf(`server { data_dir = "/data" ${WAL} }`);
    const findLog = async (given: Partial<RestoreRequest>) => {
      const { into } = await restore('nomad', given);
      return fs.readdirSync(into, { recursive: true }).filter((name) => /raft\/(wal|raft\.db)$/.test(String(name)));
    };
    assert.deepEqual(await findLog({ server: { host: 'n1', settings } }), ['raft/wal']);
    assert.deepEqual(await findLog({ besideSettings: new Map([['nomad', settings]]) }), ['raft/wal']);
    assert.deepEqual(await findLog({ besideSettings: new Map([['consul', settings]]) }), ['server/raft/raft.db']);
    assert.deepEqual(await findLog({ storeSettings: settings }), ['server/raft/wal']);
  });

  it('says what to do for Nomad if the settings are not known', async () => {
    const warns = async (given: Partial<RestoreRequest>) =>
      (await restore('nomad', given, false)).notes.some((note) => note.includes(WAL));
    assert.deepEqual([await warns({}), await warns({ storeSettings: new Map() })], [true, false]);
  });

  it('seals full segments, and takes no log with a gap', () => {
    const entry = (index: number) => ({ index, term: 2, type: 0, data: Buffer.alloc(300, index) });
    const write = (indexes: number[]): string => {
      const directory = scratch();
      const log = { currentTerm: 2, after: 0, entries: indexes.map(entry) };
      writeWalStore(path.join(directory, 'wal'), log, new Date(), 1024);
      return directory;
    };
    for (const count of [3, 7]) {
      const indexes = Array.from({ length: count }, (_, at) => at + 1);
      const directory = write(indexes);
      assert.equal(fs.readdirSync(path.join(directory, 'wal')).length, 2 + Math.floor(count / 3));
      assert.deepEqual(
        listEntries(directory),
        indexes.map((index) => [index, 'command', entry(index).data, undefined]),
      );
    }
    assert.throws(() => write([1, 3]), /entry 3 does not follow entry 1/);
  });
});
