import fs from 'node:fs';
import { isIP } from 'node:net';
import path from 'node:path';
import type { Recipe, RestoreRequest } from '../../../disk/restore-recipe.ts';
import { badSnapshotError, checkLine, writeText } from '../../../disk/target-kit.ts';
import { UsageError, UnreadableError } from '../../../errors.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import type { LogPosition } from '../../../raft/core/types.ts';
import { FileSource, isDirectory, isFile } from '../../../system/file-source.ts';
import type { RaftServer } from '../disk/configuration.ts';
import { raftBoltdbReader } from '../disk/raft-boltdb/reader.ts';
import { rewriteBoltStore } from '../write/bolt-store.ts';
import { snapshotId, writeSnapshot } from '../write/snapshot-files.ts';
import { runSync } from '../../../system/process.ts';
import { hostAdviceFor } from './host-advice.ts';
import { addressProblem, isUuid } from './own-server.ts';
import { CONSUL_HEADER } from '../snapshot/state-content.ts';
import { computeCrc } from '../disk/file-snapshots.ts';

/** The one server of the restored cluster. */
export interface ConsulIdentity {
  readonly id: string;
  /** `host:port` of its Raft port. */
  readonly address: string;
}

/** Consul has to listen at the address in its data, and does not start without `-bind` on a host with several. */
function consulStart(address: string, into: string): string {
  const colon = address.lastIndexOf(':');
  const [host, port] = [address.slice(0, colon), address.slice(colon + 1)];
  const bind = isIP(host.replace(/^\[|\]$/g, '')) === 0 ? '' : ` -bind ${shellQuote(host)}`;
  return `consul agent -server -data-dir ${shellQuote(into)}${bind}${port === '8300' ? '' : ` -server-port ${port}`}`;
}

/** Returns null if the snapshot is not Consul's. */
export function consulRecipe(
  snapshot: SnapshotFileReport,
  { into, id, addresses, now }: RestoreRequest,
  from: string,
): Recipe<RestoredConsul> | null {
  if (snapshot.format !== 'consul-archive' && !isConsulSnapshot(from)) return null;
  const server = consulIdentity(id, addresses[0]);
  return {
    member: { id: server.id, name: null, addresses: [server.address], clusterId: null },
    hostAdvice: hostAdviceFor('consul'),
    start: consulStart(server.address, into),
    notes: ['Start it without -bootstrap-expect above 1; its other settings as before'],
    build: async (directory) => buildConsul(from, snapshot, server, directory, now),
    check: checkConsul,
  };
}

/** Recognises Consul's snapshot directories by the content of their state, wherever they are stored. */
function isConsulSnapshot(directory: string): boolean {
  const state = path.join(directory, 'state.bin');
  if (!isFile(state)) return false;
  using source = FileSource.open(state);
  return source.read(0, CONSUL_HEADER.length).equals(CONSUL_HEADER);
}

/**
 * Normalises the id as Consul does: it converts it to lower case, and exits if it is not a UUID.
 * @throws {UsageError} When Consul would not start, or would wait forever.
 */
function consulIdentity(id: string | undefined, address: string | undefined): ConsulIdentity {
  const hint = 'Give its id and Raft address: --id <the content of its node-id file> --address 10.0.0.11:8300';
  if (id === undefined || address === undefined)
    throw new UsageError('the id and the address of the restored server are required', hint);
  if (!isUuid(id))
    throw new UsageError(`Consul does not start with the id ${JSON.stringify(id)}: it is not a UUID`, hint);
  const problem = addressProblem(address);
  if (problem !== null) throw new UsageError(`the address ${JSON.stringify(address)} cannot be used: ${problem}`, hint);
  return { id: id.toLowerCase(), address };
}

export interface RestoredConsul {
  readonly server: ConsulIdentity;
  readonly position: LogPosition;
}

/**
 * Builds a Consul data directory from an archive of `consul snapshot save` or from a snapshot directory. It holds the
 * snapshot with one server as its configuration, an empty log in the snapshot's term, and the node id. The server
 * elects itself when it starts.
 * @see hashicorp/raft v1.7.3, api.go (tryRestoreSingleSnapshot): without a log, the snapshot's configuration applies
 */
function buildConsul(
  file: string,
  report: SnapshotFileReport,
  server: ConsulIdentity,
  into: string,
  now: Date,
): RestoredConsul {
  if (report.index === null || report.term === null)
    throw badSnapshotError(report, 'does not say which entry it ends with');
  const position: LogPosition = { term: report.term, index: report.index };
  const raft = path.join(into, 'raft');
  fs.mkdirSync(path.join(raft, 'snapshots'), { recursive: true, mode: 0o755 });
  const state = path.join(into, 'state.bin');
  if (isDirectory(file)) fs.copyFileSync(path.join(file, 'state.bin'), state, fs.constants.COPYFILE_EXCL);
  else unpackState(file, state, report.path);
  const servers: RaftServer[] = [{ suffrage: 0, id: server.id, address: server.address }];
  writeSnapshot(path.join(raft, 'snapshots', snapshotId(position, now.getTime())), position, servers, {
    file: state,
    name: file,
    crc: readCrc(state),
  });
  fs.rmSync(state);
  rewriteBoltStore(null, path.join(raft, 'raft.db'), 'raft.db', {
    keepTo: 0,
    coveredTo: 0,
    append: null,
    currentTerm: position.term,
  });
  writeText(path.join(into, 'node-id'), server.id, 0o600);
  return { server, position };
}

/** Reads the directory back. @throws {CheckFailedError} If it differs from what was intended. */
function checkConsul(directory: string, restored: RestoredConsul): CheckLine[] {
  const { report, findings } = raftBoltdbReader.read(directory, { depth: 'full' });
  const wrong = findings.filter((finding) => finding.severity === 'error');
  const [snapshot] = report.snapshots;
  const voters = report.confState?.voters;
  const isAlone = voters?.length === 1 && voters[0] === restored.server.id;
  const hasSnapshot = snapshot?.status === 'verified' && snapshot.index === restored.position.index;
  const health = wrong[0]?.message ?? `reads back: ${report.health}`;
  return [
    checkLine('health', report.health === 'ok' && wrong.length === 0, health),
    checkLine('voters', isAlone, `voters: ${voters?.join(', ') ?? 'none'}`),
    checkLine('snapshot', hasSnapshot, `snapshot ${snapshot?.term}/${snapshot?.index}, ${snapshot?.status}`),
  ];
}

/** The archive has been verified completely, so it holds a regular file of that name. */
function unpackState(file: string, into: string, shown: string): void {
  const fd = fs.openSync(into, 'wx', 0o600);
  try {
    const done = runSync('tar', ['--extract', '--gzip', '--to-stdout', '--file', file, 'state.bin'], {
      output: fd,
      env: { PATH: process.env['PATH'] ?? '/usr/bin:/bin', LC_ALL: 'C' },
    });
    if (done.startError !== null)
      throw new UnreadableError(shown, `tar cannot be run: ${done.startError.message}`, 'Install tar');
    if (done.code !== 0)
      throw new UnreadableError(
        shown,
        `tar cannot unpack it: ${done.stderr.split('\n')[0] ?? ''}`,
        'Check that there is enough free space to unpack it',
      );
  } finally {
    fs.closeSync(fd);
  }
}

function readCrc(file: string): string {
  using source = FileSource.open(file);
  return computeCrc(source).toString('base64');
}
