import zlib from 'node:zlib';

/** A zip archive of deflated files, as `zip` writes it. */
export function zipOf(files: readonly { name: string; body: Buffer; mode?: number }[]): Buffer {
  const parts: Buffer[] = [];
  const directory: Buffer[] = [];
  let offset = 0;
  for (const { name, body, mode } of files) {
    const packed = zlib.deflateRawSync(body);
    const shared = Buffer.alloc(26);
    shared.writeUInt16LE(20, 0);
    shared.writeUInt16LE(8, 4);
    shared.writeUInt32LE(zlib.crc32(body), 10);
    shared.writeUInt32LE(packed.length, 14);
    shared.writeUInt32LE(body.length, 18);
    shared.writeUInt16LE(Buffer.byteLength(name), 22);
    const entry = Buffer.alloc(16);
    entry.writeUInt32LE(offset, 12);
    entry.writeUInt16LE(mode ?? 0, 10);
    const madeOn = mode === undefined ? '\x00' : '\x03'; // MS-DOS or Unix
    directory.push(Buffer.from(`PK\x01\x02\x14${madeOn}`, 'latin1'), shared, entry.subarray(2), Buffer.from(name));
    parts.push(Buffer.from('PK\x03\x04', 'latin1'), shared, Buffer.from(name), packed);
    offset += 30 + Buffer.byteLength(name) + packed.length;
  }
  const end = Buffer.alloc(22);
  end.write('PK\x05\x06', 0, 'latin1');
  end.writeUInt16LE(files.length, 8);
  end.writeUInt16LE(files.length, 10);
  end.writeUInt32LE(Buffer.concat(directory).length, 12);
  end.writeUInt32LE(offset, 16);
  return Buffer.concat([...parts, ...directory, end]);
}
