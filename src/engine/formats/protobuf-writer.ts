/** Appends the bytes of a varint. Numbers avoid the arithmetic of bigints, because a replay encodes millions. */
function withVarint(bytes: number[], value: number | bigint): number[] {
  let wide = value;
  for (; typeof wide === 'bigint' && wide > Number.MAX_SAFE_INTEGER; wide >>= 7n)
    bytes.push(Number(wide & 0x7fn) | 0x80);
  let rest = Number(wide);
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest & 0x7f) | 0x80);
  bytes.push(rest);
  return bytes;
}

/** A varint of a counter or of a 64-bit identity. */
export function varint(value: number | bigint): Buffer {
  return Buffer.from(withVarint([], value));
}

/** A varint field; etcd's encoder writes zeros too, so nothing is left out here. */
export function varintField(field: number, value: number | bigint): Buffer {
  return Buffer.from(withVarint(withVarint([], field * 8), value));
}

export function bytesField(field: number, value: Uint8Array | string): Buffer {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value;
  return joined(withVarint(withVarint([], field * 8 + 2), bytes.length), bytes);
}

/** A message whose fields are varints, numbered from 1, and then optionally one field of bytes. */
export function numbersAndBytes(numbers: readonly number[], bytes: Uint8Array | null): Buffer {
  const head: number[] = [];
  numbers.forEach((number, at) => withVarint(withVarint(head, (at + 1) * 8), number));
  if (bytes === null) return Buffer.from(head);
  return joined(withVarint(withVarint(head, (numbers.length + 1) * 8 + 2), bytes.length), bytes);
}

function joined(head: readonly number[], bytes: Uint8Array): Buffer {
  const result = Buffer.allocUnsafe(head.length + bytes.length);
  for (let at = 0; at < head.length; at++) result[at] = head[at] as number;
  result.set(bytes, head.length);
  return result;
}
