import fs from 'node:fs';
import path from 'node:path';
import { writeChunks, writeText } from '../../../disk/target-kit.ts';
import { CorruptDataError } from '../../../errors.ts';
import { Crc64 } from '../../../formats/crc64.ts';
import type { LogPosition } from '../../../model/raft.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { StateCopy } from '../../../system/state-copy.ts';
import type { RaftServer } from '../disk/configuration.ts';
import { encodePeers } from './msgpack-bytes.ts';

/** A recovery writes this configuration index at any log position (hashicorp/raft api.go `RecoverCluster`). */
const RECOVERY_CONFIGURATION_INDEX = 1;

/** A snapshot's name, which raft calls its ID: `<term>-<index>-<unix milliseconds>`. */
export function snapshotId({ term, index }: LogPosition, unixMs: number): string {
  return `${term}-${index}-${unixMs}`;
}

/**
 * Writes `state.bin` and `meta.json` of a file snapshot (hashicorp/raft file_snapshot.go, v1.7.3), with a copy of the
 * state and a new position and configuration. The files are synced, and the caller syncs the directories.
 * @param state The file to copy, and the CRC-64 that its own meta.json records.
 * @param directory `<base>/snapshots/<id>`, which is created here.
 * @throws {CorruptDataError} When the copied state has another checksum.
 */
export function writeSnapshot(
  directory: string,
  last: LogPosition,
  servers: readonly RaftServer[],
  state: { file: string; name: string; crc: string },
): void {
  fs.mkdirSync(directory, { recursive: true, mode: 0o755 });
  const { bytes, crc } = copyState(state.file, state.name, path.join(directory, 'state.bin'));
  if (crc !== state.crc)
    throw new CorruptDataError(state.name, 0, `the CRC of the state is ${crc}, its meta.json says ${state.crc}`);
  writeMeta(directory, last, servers, { bytes, crc });
}

/** Like `writeSnapshot`, for a state that `read` passes on in chunks, unless `copy` holds it. The caller syncs state.bin. */
export async function streamSnapshot(
  directory: string,
  last: LogPosition,
  servers: readonly RaftServer[],
  read: (write: (chunk: Buffer) => void) => Promise<void>,
  copy?: StateCopy,
): Promise<void> {
  fs.mkdirSync(directory, { recursive: true, mode: 0o755 });
  const file = path.join(directory, 'state.bin');
  if (copy?.checksum != null && copy.moveTo(file))
    return writeMeta(directory, last, servers, { bytes: fs.statSync(file).size, crc: copy.checksum });
  const fd = fs.openSync(file, 'wx', 0o600);
  const crc = new Crc64();
  let bytes = 0;
  try {
    await read((chunk) => {
      fs.writeFileSync(fd, chunk);
      crc.update(chunk);
      bytes += chunk.length;
    });
  } finally {
    fs.closeSync(fd);
  }
  writeMeta(directory, last, servers, { bytes, crc: crc.digest().toString('base64') });
}

function writeMeta(
  directory: string,
  last: LogPosition,
  servers: readonly RaftServer[],
  { bytes, crc }: { bytes: number; crc: string },
): void {
  const meta = {
    Version: 1,
    ID: path.basename(directory),
    Index: last.index,
    Term: last.term,
    Peers: encodePeers(servers).toString('base64'),
    Configuration: { Servers: servers.map(toMetaServer) },
    ConfigurationIndex: RECOVERY_CONFIGURATION_INDEX,
    Size: bytes,
    CRC: crc,
  };
  writeText(path.join(directory, 'meta.json'), `${JSON.stringify(meta)}\n`, 0o644);
}

function copyState(from: string, name: string, into: string): { bytes: number; crc: string } {
  using source = FileSource.open(from, name);
  const crc = new Crc64();
  function* measured(): Generator<Buffer> {
    for (const chunk of source.chunks()) {
      crc.update(chunk);
      yield chunk;
    }
  }
  const bytes = writeChunks(into, 0o644, measured());
  return { bytes, crc: crc.digest().toString('base64') };
}

/** A server as `meta.json` lists it. */
export function toMetaServer({ suffrage, id, address }: RaftServer) {
  return { Suffrage: suffrage, ID: id, Address: address };
}
