// Requests as etcd logs them, for the tests of a salvage that build their own log. Every put has the same value.
import { bytesField, varintField } from '../../../../src/engine/formats/protobuf-writer.ts';
import type { LogEntry } from '../../../../src/engine/model/reading.ts';
import type { IntactLog } from '../../../../src/engine/products/etcd/salvage/log-facts.ts';

export const message = (field: number, ...parts: Uint8Array[]) => bytesField(field, Buffer.concat(parts));
const pair = (key: string) => [bytesField(1, key), bytesField(2, 'value')];
export const put = (key: string) => message(4, ...pair(key));
export const remove = (key: string) => message(5, bytesField(1, key));
export const by = (user: string, request: Uint8Array) =>
  Buffer.concat([request, message(100, bytesField(2, user), varintField(3, 5))]);
export const versionIs = (key: string, version: number) => message(1, bytesField(3, key), varintField(4, version));
export const revisionIs = (key: string, revision: number) =>
  message(1, varintField(2, 2), bytesField(3, key), varintField(6, revision));
export const thenPut = (key: string) => message(2, message(2, ...pair(key)));
export const elsePut = (key: string) => message(3, message(2, ...pair(key)));
export const txn = (...parts: Uint8Array[]) => message(6, ...parts);

/** The first request is entry 2. */
export function logOf(requests: readonly Uint8Array[]): IntactLog {
  const entries = requests.map((request, at): LogEntry => {
    const data = Buffer.concat([varintField(1, 7), request]);
    return {
      type: 'entry',
      file: 'wal',
      byteOffset: 0,
      bytes: data.length,
      index: at + 2,
      term: 1,
      kind: 'command',
      data,
    };
  });
  return {
    first: 2,
    last: entries.length + 1,
    entries: (from, to) => entries.filter(({ index }) => index >= from && index <= to),
  };
}
