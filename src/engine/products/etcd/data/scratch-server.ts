import fs from 'node:fs';
import path from 'node:path';
import type { RemoteProgram, ReplayJob } from '../../../disk/replay.ts';
import { CheckFailedError } from '../../../errors.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import { editBolt } from '../../../formats/bbolt/write/edit.ts';
import { writeFreshBolt } from '../../../formats/bbolt/write/fresh-file.ts';
import { type FoundProgram, startTimeoutMs } from '../../../live/servers/child-server.ts';
import { isolate } from '../../../live/servers/isolation.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { parseVersion } from '../../../model/version.ts';
import type { LogPosition } from '../../../model/raft.ts';
import { FileSource } from '../../../system/file-source.ts';
import { orElse } from '../../../system/or-else.ts';
import { makeLoopbackPair } from '../../../system/x509.ts';
import { Room } from '../../../system/room.ts';
import { readEtcdDb } from '../disk/db/index.ts';
import { snapName } from '../disk/snap-file.ts';
import { segmentName } from '../disk/wal-segments.ts';
import { copyImage } from '../recover/restore.ts';
import { startEtcd } from '../server.ts';
import {
  confStateJson,
  encodeConfChangeEntry,
  encodeNormalEntry,
  FIRST_MINOR_WITH_CONF_STATE,
  memberJson,
  type MemberToWrite,
} from '../write/raft-messages.ts';
import { writeSnapFile } from '../write/snap-file.ts';
import { v2StoreJson } from '../write/v2-store.ts';
import { writeSegment } from '../write/wal.ts';

/*
 * The scratch server is one of two voters, and the other never starts. It applies the entries that its log marks as
 * committed, but it never leads, so no lease expires and it writes nothing of its own.
 */
const SELF: MemberToWrite = { id: '1', name: 'replay', peerUrls: ['http://127.0.0.1:1'], clientUrls: [] };
const ABSENT: MemberToWrite = { id: '2', name: 'absent', peerUrls: ['http://127.0.0.2:1'], clientUrls: [] };
/** An extra entry adds this member. Once the db shows it, all entries before it are in the db too. */
const END_MARK: MemberToWrite = { id: '3', name: 'end', peerUrls: ['http://127.0.0.3:1'], clientUrls: [] };

/** etcd loads its whole log into memory, so a long one is applied in rounds of this size. */
const ROUND_BYTES = 512 << 20;
/** On a host, that memory is taken from a server that may still serve. */
const REMOTE_ROUND_BYTES = 64 << 20;
/** etcd reserves the next segment of its log when it starts. */
const SEGMENT_BYTES = 64_000_000;
const ENTRY_OVERHEAD_BYTES = 128;
const SLOWEST_ENTRY_MS = 5;
const SETTINGS_FILE = 'settings.json';
const NOTHING = new Uint8Array();

export type ScratchProgram = FoundProgram | (RemoteProgram & { readonly version: string });

/**
 * Lets etcd apply the log to a copy of the snapshot, and returns the path of its database. An entry that is not applied
 * becomes an empty one. All entries keep their indexes, which keeps etcd's own guard against applying one twice.
 */
export async function applyInScratch(
  { base, log, scratch }: ReplayJob,
  server: ScratchProgram,
  isApplied: (entry: ReplicatedEntry) => boolean,
): Promise<string> {
  const image = path.join(scratch, 'replayed.db');
  const room = new Room(scratch, 'the replay');
  room.require((base?.report.bytes ?? 0) + ('host' in server ? 0 : SEGMENT_BYTES));
  if (base !== null) await copyImage(base.file, image);
  else
    writeFreshBolt(
      image,
      ['key', 'members', 'members_removed', 'meta'].map((name) => ({ name, items: [] })),
    );
  // Entry 1 of a new cluster only adds its first member.
  let last: LogPosition = { term: base?.report.term ?? 1, index: base?.report.index ?? 1 };
  const entries = log.entries()[Symbol.iterator]();
  const isRemote = 'host' in server;
  const roundBytes = isRemote ? REMOTE_ROUND_BYTES : ROUND_BYTES;
  function* nextRound(): Generator<Buffer> {
    for (let bytes = 0; bytes < roundBytes && last.index < log.last.index;) {
      const next = entries.next();
      if (next.done === true) throw new CheckFailedError(`the log ended at entry ${last.index}`, 'Run this again');
      const { index, term, data } = next.value;
      if (index <= last.index) continue;
      last = { index, term };
      bytes += data.length + ENTRY_OVERHEAD_BYTES;
      room.take(data.length + ENTRY_OVERHEAD_BYTES);
      yield encodeNormalEntry(last, isApplied(next.value) ? data : NOTHING);
    }
    const context = memberJson(END_MARK);
    yield encodeConfChangeEntry({ ...last, index: last.index + 1 }, { type: 'add-voter', id: END_MARK.id, context });
    if (isRemote)
      yield encodeConfChangeEntry({ ...last, index: last.index + 2 }, { type: 'remove', id: SELF.id, context: null });
  }
  const hasConfState = (parseVersion(server.version)?.[1] ?? 0) >= FIRST_MINOR_WITH_CONF_STATE;
  const dataDir = path.join(scratch, 'server');
  const run = isRemote ? await runOnHost(server) : await runHere(server, scratch);
  try {
    while (last.index < log.last.index) {
      const from = last;
      const db = writeMember(dataDir, image, {
        from,
        hasConfState,
        entries: nextRound(),
        end: () => ({ ...last, index: last.index + (isRemote ? 2 : 1) }),
      });
      // The entries are in the log now, and go into the database too.
      room.require(fs.statSync(path.join(dataDir, 'member/wal', segmentName(0, from.index))).blocks * 512);
      const isDone = (): boolean => readDb(db).members.some(({ id }) => id === END_MARK.id);
      const timeoutMs = startTimeoutMs(dataDir) + SLOWEST_ENTRY_MS * (last.index - from.index);
      const words = await run({ dataDir, db, timeoutMs, isDone });
      if (!orElse(isDone, false))
        throw new CheckFailedError(`etcd did not store the replayed entries${words && `: ${words}`}`, 'Run this again');
      fs.renameSync(db, image);
      fs.rmSync(dataDir, { recursive: true });
    }
  } finally {
    entries.return?.();
  }
  const members = base === null ? [] : readDb(base.file).members;
  editBolt(image, [
    { bucket: 'members', kind: 'replace', items: members.map((member) => [member.id, memberJson(member)]) },
    { bucket: 'members_removed', kind: 'replace', items: [] },
    { bucket: 'meta', kind: 'set', items: [['consistent_index', boltCounter(last.index)]] },
  ]);
  return image;
}

/** Lets etcd work on a data directory until its db shows the end mark. Returns what it said last, if that is known. */
type RunRound = (round: { dataDir: string; db: string; timeoutMs: number; isDone: () => boolean }) => Promise<string>;

async function runHere({ binary }: FoundProgram, scratch: string): Promise<RunRound> {
  const { guard, launch } = await isolate(scratch);
  return async ({ dataDir, timeoutMs, isDone }) => {
    const started = await startEtcd({
      binary,
      dataDir,
      name: 'replay',
      extra: ['--quota-backend-bytes=-1'],
      // The file changes while it is read.
      isReady: () => orElse(isDone, false),
      readyMs: timeoutMs,
      guard,
      launch,
    });
    await started.kill();
    return '';
  };
}

/**
 * The db cannot be watched from here, and an image may have nothing with which to end a process. So the last entry
 * removes the server from its cluster, which makes it close its db and exit. With a file of settings, etcd ignores the
 * variables of the container, which name the real data and the real cluster.
 */
async function runOnHost(program: RemoteProgram): Promise<RunRound> {
  // A container may share its loopback with others, or with its host. Nobody else gets this key.
  const pair = program.isContained ? await makeLoopbackPair() : null;
  return ({ dataDir, db, timeoutMs }) =>
    program.run({
      directory: dataDir,
      result: db,
      timeoutMs,
      prepare(place) {
        // The loopback interface of a new namespace is down.
        const [client, peer] = [1, 2].map((n) => (pair !== null ? 'https://127.0.0.1:0' : `unix://localhost:${n}`));
        const [certificate, key] = ['own.crt', 'own.key'].map((name) => `${place}/${name}`);
        const security = {
          'cert-file': certificate,
          'key-file': key,
          'trusted-ca-file': certificate,
          'client-cert-auth': true,
        };
        if (pair !== null) {
          fs.writeFileSync(path.join(dataDir, 'own.crt'), pair.certificate);
          fs.writeFileSync(path.join(dataDir, 'own.key'), pair.key, { mode: 0o600 });
        }
        const settings = {
          name: SELF.name,
          'data-dir': place,
          'listen-client-urls': client,
          'advertise-client-urls': client,
          'listen-peer-urls': peer,
          'quota-backend-bytes': -1,
          'enable-grpc-gateway': false,
          ...(pair !== null && { 'client-transport-security': security, 'peer-transport-security': security }),
        };
        fs.writeFileSync(path.join(dataDir, SETTINGS_FILE), JSON.stringify(settings));
        return ['--config-file', `${place}/${SETTINGS_FILE}`];
      },
    });
}

interface Round {
  readonly from: LogPosition;
  readonly hasConfState: boolean;
  readonly entries: Iterable<Buffer>;
  /** The last of `entries`. It is known once they have been read. */
  readonly end: () => LogPosition;
}

/** Builds a data directory around the image, and returns the image's new path. */
function writeMember(dataDir: string, image: string, { from, hasConfState, entries, end }: Round): string {
  const [snap, wal] = [path.join(dataDir, 'member/snap'), path.join(dataDir, 'member/wal')];
  for (const directory of [snap, wal]) fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
  const confState = { voters: [SELF.id, ABSENT.id], learners: [] };
  const meta = hasConfState ? [['confState', confStateJson(...confState.voters)] as const] : [];
  editBolt(image, [
    { bucket: 'members', kind: 'replace', items: [SELF, ABSENT].map((member) => [member.id, memberJson(member)]) },
    { bucket: 'members_removed', kind: 'replace', items: [] },
    { bucket: 'meta', kind: 'set', items: [...meta, ['consistent_index', boltCounter(from.index)]] },
  ]);
  const store = v2StoreJson(SELF, [], readDb(image).clusterVersion, [ABSENT]);
  writeSnapFile(path.join(snap, snapName(from)), from, confState, store);
  writeSegment(path.join(wal, segmentName(0, from.index)), {
    memberId: SELF.id,
    clusterId: '1',
    snapshots: [{ position: from, confState: hasConfState ? confState : null }],
    entries,
    get hardState() {
      return { term: end().term, vote: null, commit: end().index };
    },
  });
  fs.renameSync(image, path.join(snap, 'db'));
  return path.join(snap, 'db');
}

function readDb(file: string) {
  using source = FileSource.open(file);
  const { members, clusterVersion } = readEtcdDb(source, { depth: 'log' });
  return { members, clusterVersion };
}
