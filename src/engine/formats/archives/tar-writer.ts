const BLOCK_BYTES = 512;
export const MAX_NAME_BYTES = 100;

/**
 * Packs plain files into a POSIX ustar archive; tar.ts describes the header. The files are private and have no time, so
 * equal files give an equal archive.
 * @throws {RangeError} If a name is longer than `MAX_NAME_BYTES`.
 */
export function writeTar(files: readonly { readonly name: string; readonly content: Uint8Array }[]): Buffer {
  const octal = (value: number, width: number): string => `${value.toString(8).padStart(width - 1, '0')}\0`;
  const blocks = files.flatMap(({ name, content }) => {
    if (Buffer.byteLength(name) > MAX_NAME_BYTES) throw new RangeError(`the name ${name} is too long for a tar header`);
    const header = Buffer.alloc(BLOCK_BYTES);
    header.write(name);
    // The checksum is computed with spaces in its own field.
    header.write(
      `${octal(0o600, 8)}${octal(0, 8)}${octal(0, 8)}${octal(content.length, 12)}${octal(0, 12)}        0`,
      100,
    );
    header.write('ustar\u000000', 257);
    header.write(
      octal(
        header.reduce((sum, byte) => sum + byte, 0),
        7,
      ),
      148,
    );
    return [header, content, Buffer.alloc((BLOCK_BYTES - (content.length % BLOCK_BYTES)) % BLOCK_BYTES)];
  });
  return Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]);
}
