import crypto from 'node:crypto';
import fs from 'node:fs';
import { pipeline } from 'node:stream/promises';
import zlib from 'node:zlib';
import { bytesField, varint } from '../../src/engine/formats/protobuf-writer.ts';

// Made snapshots in the archive format of Consul, Nomad and Vault. They are stand-ins: test/live has real ones.

/** An entry of Vault's state.bin. */
export function storageEntry(key: string, value: Uint8Array | string): Buffer {
  const message = Buffer.concat([bytesField(1, key), bytesField(2, value)]);
  return Buffer.concat([varint(message.length), message]);
}

function* tarEntry(name: string, bytes: number, chunks: Iterable<Buffer>, sums: string[] = []): Generator<Buffer> {
  const header = Buffer.alloc(512);
  header.write(name);
  header.write(bytes.toString(8).padStart(11, '0'), 124);
  header.write(`${' '.repeat(8)}0`, 148);
  header.write(
    `${header
      .reduce((sum, byte) => sum + byte, 0)
      .toString(8)
      .padStart(6, '0')}\0`,
    148,
  );
  yield header;
  const hash = crypto.createHash('sha256');
  for (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
  sums.push(`${hash.digest('hex')}  ${name}\n`);
  yield Buffer.alloc((512 - (bytes % 512)) % 512);
}

/** Writes an archive of entry 2/`index`, whose state has exactly `bytes`. `isSealed` adds Vault's sealed checksums. */
export async function writeRaftArchive(
  file: string,
  state: { bytes: number; chunks: Iterable<Buffer> },
  { index = 100, isSealed = false, level = 1 } = {},
): Promise<string> {
  const Configuration = { Servers: [{ Suffrage: 0, ID: 'old', Address: '127.0.0.1:1' }] };
  const meta = {
    Version: 1,
    ID: 'made',
    Index: index,
    Term: 2,
    Configuration,
    ConfigurationIndex: 1,
    Size: state.bytes,
  };
  const small = (name: string, text: string, sums?: string[]) => tarEntry(name, text.length, [Buffer.from(text)], sums);
  function* tar(): Generator<Buffer> {
    const sums: string[] = [];
    yield* small('meta.json', JSON.stringify(meta), sums);
    yield* tarEntry('state.bin', state.bytes, state.chunks, sums);
    yield* small('SHA256SUMS', sums.join(''));
    if (isSealed) yield* small('SHA256SUMS.sealed', 'sealed');
    yield Buffer.alloc(1024);
  }
  await pipeline(tar(), zlib.createGzip({ level, chunkSize: 1 << 20 }), fs.createWriteStream(file));
  return file;
}
