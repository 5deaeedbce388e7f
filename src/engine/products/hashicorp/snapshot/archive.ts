import crypto from 'node:crypto';
import { join } from 'node:path';
import { CorruptDataError, UnreadableError } from '../../../errors.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { FileSource, isFile } from '../../../system/file-source.ts';
import { parseMeta, type SnapshotMeta, MAX_META_BYTES } from '../disk/snapshot-meta.ts';
import type { VerifyOptions } from '../../../disk/snapshots/reader.ts';
import { blankReport, CheckList, concluded, SEALED_CHECK, type Verified } from '../../../disk/snapshots/check-list.ts';
import { readUncompressed, readGzip } from '../../../formats/archives/gzip.ts';
import { checkContent, contentVersion, metaFields } from './snapshot-meta.ts';
import { CONSUL_HEADER, NOMAD_HEADER, StateCounter } from './state-content.ts';
import type { StateContent } from './part-counter.ts';
import { readTar, type EntrySink, type TarEntry } from '../../../formats/archives/tar.ts';
import { vaultOrigin, VaultSampleSink } from './vault-origin.ts';
import { RAFT_FILES } from '../../../formats/archives/signature.ts';
import { Crc64 } from '../../../formats/crc64.ts';
import type { StateCopy } from '../../../system/state-copy.ts';

const SMALL_FILES: Readonly<Record<string, number>> = {
  'meta.json': MAX_META_BYTES,
  SHA256SUMS: 64 * 1024,
  'SHA256SUMS.sealed': 1 << 20,
};
const SUMS = 'SHA256SUMS';
const SEALED = 'SHA256SUMS.sealed';

/** The files of an archive, hashed while they were read. */
class Contents {
  readonly small = new Map<string, Buffer>();
  readonly digests = new Map<string, string>();
  stateBytes: number | null = null;
  state: StateContent | null = null;
  /** The counts so far, for a state that was cut short. */
  counter: StateCounter | null = null;
  /** The offset of each file's content in the compressed stream, for findings. */
  readonly offsets = new Map<string, number>();
  /** When the server wrote meta.json into the archive. */
  writtenMs: number | null = null;
}

/**
 * A gzip-compressed tar of `meta.json`, `state.bin` and `SHA256SUMS`, as Consul, Nomad and (with `SHA256SUMS.sealed`)
 * Vault save it (consul snapshot/archive.go 1.8 to 1.20, vault physical/raft/snapshot.go). One pass, memory flat.
 */
export async function verifyArchive(source: FileSource, path: string, options: VerifyOptions = {}): Promise<Verified> {
  const list = new CheckList(source.name);
  const contents = new Contents();
  const sampleSink = options.readsOrigin === true ? new VaultSampleSink() : undefined;
  const isPacked = source.read(0, 1)[0] === 0x1f;
  const reading = isPacked ? readGzip(source) : readUncompressed(source);
  let trailingBytes = 0;
  try {
    const open = (entry: TarEntry): EntrySink => {
      admitEntry(entry, contents, source.name, reading.position());
      const sink = openSink(entry.name, contents, options, sampleSink);
      const { stateCopy } = options;
      return entry.name === 'state.bin' && stateCopy?.begin(entry.size) === true ? withCopy(sink, stateCopy) : sink;
    };
    const chunks = reported(reading.chunks, () => options.progress?.(reading.position(), source.size, source.name));
    ({ trailingBytes } = await readTar(chunks, source.name, reading.position, open));
    if (isPacked) list.pass('archive', 'gzip and tar read to their ends');
    else
      list.unknown(
        'archive',
        'is the tar of a snapshot without its gzip, which no restore takes',
        'Pack it again: gzip',
      );
  } catch (error) {
    if (!(error instanceof CorruptDataError)) throw error;
    list.fail('archive', error.problem, error.byteOffset);
  }
  if (contents.offsets.has(SEALED) || contents.state?.kind === 'vault') options.stateCopy?.drop();
  if (trailingBytes > 0) checkTrailing(list, detectProduct(contents), trailingBytes, source.size);
  return checkContents(list, contents, path, source, sampleSink);
}

/** The files of an archive that was unpacked into this directory. A server's own snapshots have no SHA256SUMS. */
export function unpackedFiles(directory: string): string[] {
  const files = [...RAFT_FILES].filter((file) => isFile(join(directory, file)));
  return files.includes(SUMS) ? files : [];
}

/** Makes the checks of an archive on its unpacked files. */
export function verifyUnpacked(directory: string, name: string, options: VerifyOptions = {}): Verified {
  const list = new CheckList(name);
  const contents = new Contents();
  const sampleSink = options.readsOrigin === true ? new VaultSampleSink() : undefined;
  const files = unpackedFiles(directory);
  let size = 0;
  try {
    for (const file of files) {
      using source = FileSource.open(join(directory, file), `${name}/${file}`);
      admitEntry({ kind: 'file', name: file, size: source.size, modifiedMs: null }, contents, name, 0);
      const sink = openSink(file, contents, options, sampleSink);
      for (const chunk of source.chunks()) sink.write(Buffer.from(chunk));
      sink.end();
      size += source.size;
    }
    // Without -b 1, tar pads the archive, which Consul and Nomad refuse.
    list.unknown(
      'archive',
      'is an unpacked snapshot, which no server restores in this form',
      `Pack it again in that directory: tar -b 1 -czf repacked.snap ${files.join(' ')}`,
    );
  } catch (error) {
    if (!(error instanceof CorruptDataError || error instanceof UnreadableError)) throw error;
    list.fail('archive', error.problem, null);
  }
  return checkContents(list, contents, directory, { name, size }, sampleSink);
}

function openSink(name: string, contents: Contents, options: VerifyOptions, sampleSink?: VaultSampleSink): EntrySink {
  if (name !== 'state.bin') return smallSink(name, contents);
  return stateSink(contents, new StateCounter(options.depth, options.records ?? sampleSink, options.countsUsage));
}

function checkContents(
  list: CheckList,
  contents: Contents,
  path: string,
  source: Pick<FileSource, 'name' | 'size'>,
  sampleSink?: VaultSampleSink,
): Verified {
  const format = detectProduct(contents);
  const meta = checkMeta(list, contents);
  checkSums(list, contents, format);
  if (contents.state !== null)
    checkContent(list, contents.state, meta, { file: source.name, byteOffset: contents.offsets.get('state.bin') ?? 0 });
  const origin = format === 'vault-archive' && sampleSink !== undefined ? vaultOrigin(sampleSink) : {};
  const report = { ...blankReport(path, format, source.size), ...(meta && metaFields(meta)) };
  report.parts = contents.state?.parts ?? [];
  if (contents.state?.usage !== undefined) report.usage = contents.state.usage;
  if (contents.state?.fork !== undefined) report.fork = contents.state.fork;
  if (contents.state?.needs?.length) report.needs = contents.state.needs;
  report.formatVersion = contentVersion(contents.state, meta);
  // Vault has no time in the id of a snapshot.
  const written = contents.writtenMs === null ? null : new Date(contents.writtenMs).toISOString();
  report.takenAt ??= written;
  return { ...concluded(report, list), origin };
}

async function* reported(chunks: AsyncIterable<Buffer>, report: () => void): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    report();
    yield chunk;
  }
}

/** Refuses any file other than the four known ones, as the servers do. No name from the archive is used on disk. */
function admitEntry(entry: TarEntry, contents: Contents, file: string, at: number): void {
  const isState = entry.name === 'state.bin';
  const limit = isState ? Number.MAX_SAFE_INTEGER : SMALL_FILES[entry.name];
  const shown = JSON.stringify(entry.name.slice(0, 120));
  if (limit === undefined || !(isState || Object.hasOwn(SMALL_FILES, entry.name))) {
    const isOutside = entry.name.startsWith('/') || entry.name.split('/').includes('..');
    const why = isOutside ? 'a path that leads outside' : 'which no snapshot has';
    throw new CorruptDataError(file, at, `holds ${shown}, ${why}`);
  }
  if (contents.offsets.has(entry.name)) throw new CorruptDataError(file, at, `holds ${shown} twice`);
  if (entry.size > limit) throw new CorruptDataError(file, at, `${shown} has ${entry.size} bytes, limit ${limit}`);
  contents.offsets.set(entry.name, at);
  if (entry.name === 'meta.json') contents.writtenMs = entry.modifiedMs;
}

function stateSink(contents: Contents, counter: StateCounter): EntrySink {
  const hash = crypto.createHash('sha256');
  contents.counter = counter;
  let bytes = 0;
  return {
    write(chunk) {
      hash.update(chunk);
      counter.write(chunk);
      bytes += chunk.length;
    },
    end() {
      contents.digests.set('state.bin', hash.digest('hex'));
      contents.stateBytes = bytes;
      contents.state = counter.end();
    },
  };
}

/** Consul and Nomad keep their state as it is in the archive. Vault's becomes a database, so a copy would not help. */
function withCopy(sink: EntrySink, copy: StateCopy): EntrySink {
  const crc = new Crc64();
  let isFirst = true;
  return {
    write(chunk) {
      if (isFirst && chunk[0] !== CONSUL_HEADER[0] && chunk[0] !== NOMAD_HEADER) copy.drop();
      isFirst = false;
      if (copy.isOpen) crc.update(chunk);
      copy.append(chunk);
      sink.write(chunk);
    },
    end() {
      copy.checksum = crc.digest().toString('base64');
      copy.end();
      sink.end();
    },
  };
}

function smallSink(name: string, contents: Contents): EntrySink {
  const held: Buffer[] = [];
  return {
    write: (chunk) => void held.push(Buffer.from(chunk)),
    end() {
      const bytes = Buffer.concat(held);
      contents.small.set(name, bytes);
      contents.digests.set(name, crypto.createHash('sha256').update(bytes).digest('hex'));
    },
  };
}

function detectProduct(contents: Contents): SnapshotFileReport['format'] {
  const kind = (contents.state ?? contents.counter?.end())?.kind;
  if (contents.offsets.has(SEALED) || kind === 'vault') return 'vault-archive';
  if (kind === 'consul') return 'consul-archive';
  return kind === 'nomad' ? 'nomad-archive' : 'raft-archive';
}

/** Consul and Nomad refuse uncompressed bytes after the tar (consul snapshot/archive.go `concludeGzipRead`). */
function checkTrailing(list: CheckList, format: string, trailingBytes: number, size: number): void {
  const detail = `${trailingBytes} bytes follow the end of the tar`;
  if (format === 'vault-archive') list.note('snapshot-trailing-bytes', 'warn', detail, 'Find out what repacked it');
  else list.fail('trailing', `${detail}: a restore would refuse it`, size);
}

function checkMeta(list: CheckList, contents: Contents): SnapshotMeta | null {
  const bytes = contents.small.get('meta.json');
  if (bytes === undefined) {
    if (!isBroken(list)) list.fail('meta', 'meta.json is missing', null);
    return null;
  }
  const meta = parseMeta(bytes);
  const at = contents.offsets.get('meta.json') ?? 0;
  if (typeof meta === 'string') {
    list.fail('meta', meta, at);
    return null;
  }
  if (meta.Version > 1) list.fail('meta', `meta.json has version ${meta.Version}, known are 0 and 1`, at);
  else list.pass('meta', `version ${meta.Version}, term ${meta.Term}, index ${meta.Index}`);
  if (contents.stateBytes !== null) checkSize(list, meta, contents.stateBytes, contents.offsets.get('state.bin') ?? 0);
  return meta;
}

function checkSize(list: CheckList, meta: SnapshotMeta, bytes: number, at: number): void {
  if (meta.Size === bytes) list.pass('size', `state.bin has ${bytes} bytes`);
  else list.fail('size', `state.bin has ${bytes} bytes, meta.json says ${meta.Size}`, at);
}

/** If an archive could not be read to its end, its missing files are not worth reporting as well. */
function isBroken(list: CheckList): boolean {
  return list.checks.some((check) => check.name === 'archive' && check.ok === false);
}

/** Both files must be listed and match; lines are `<hex>  <name>` in any order. */
function checkSums(list: CheckList, contents: Contents, format: string): void {
  const sums = contents.small.get(SUMS);
  if (sums === undefined) {
    if (!isBroken(list)) list.fail('sha256', 'SHA256SUMS is missing: the archive is not whole', null);
    return;
  }
  const listed = new Map(
    sums
      .toString('latin1')
      .split('\n')
      .map((line) => /^([0-9a-fA-F]{64}) [ *](.+)$/.exec(line))
      .filter((match) => match !== null)
      .map((match) => [match[2] as string, (match[1] as string).toLowerCase()]),
  );
  for (const name of ['meta.json', 'state.bin']) {
    const digest = contents.digests.get(name);
    const at = contents.offsets.get(name) ?? null;
    if (digest === undefined) list.fail('sha256', `${name} is missing or cut short`, at);
    else if (!listed.has(name))
      list.fail('sha256', `SHA256SUMS does not list ${name}`, contents.offsets.get(SUMS) ?? null);
    else if (listed.get(name) !== digest)
      list.fail('sha256', `the SHA-256 of ${name} is not the one in SHA256SUMS`, at);
    else list.pass('sha256', `${name} matches SHA256SUMS`);
  }
  if (format === 'vault-archive') checkSeal(list, contents);
}

function checkSeal(list: CheckList, { small, offsets }: Contents): void {
  const [sealed, at] = [small.get(SEALED), offsets.get(SEALED) ?? null];
  if (sealed === undefined) list.fail(SEALED_CHECK, `${SEALED} is missing: an interrupted download`, null);
  else if (sealed.every((byte) => byte === 0))
    list.fail(
      SEALED_CHECK,
      `${SEALED} ${sealed.length === 0 ? 'is empty' : 'holds only zeros'}, so Vault cannot restore it`,
      at,
    );
  else if (isCutShort(sealed)) list.fail(SEALED_CHECK, `${SEALED} is cut short, so Vault cannot restore it`, at);
  else list.skip(SEALED_CHECK, `only the seal of the Vault can open ${SEALED}`);
}

/** The file is a protobuf message. Its usual first field is the ciphertext: tag 0x0a, a varint length, the bytes. */
function isCutShort(sealed: Buffer): boolean {
  if (sealed[0] !== 0x0a) return false;
  const [, low = 0x80, high = 1] = sealed;
  return sealed.length < (low < 0x80 ? 2 + low : 3 + (low & 0x7f) + 128 * (high & 0x7f));
}
