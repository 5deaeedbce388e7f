import { bytesField, varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import type { LogEntry } from '../../../../../src/engine/model/reading.ts';
import { LoggedWrites } from '../../../../../src/engine/products/hashicorp/salvage/logged-writes.ts';

/** An encrypted value. Two with the same nonce are versions of one write. */
export const sealed = (nonce: number, rest = 0, keyTerm = 1): Buffer =>
  Buffer.of(0, 0, 0, keyTerm, 2, nonce, 1, 1, 1, 1, 1, rest);
export const write = (key: string, value: Buffer | null = sealed(1)): Buffer =>
  bytesField(
    1,
    Buffer.concat([
      varintField(1, value === null ? 1 : 2),
      bytesField(3, key),
      ...(value === null ? [] : [bytesField(4, value)]),
    ]),
  );

/** The first command is entry 1. Null is an entry that is lost. */
export function logOf(...commands: (Buffer | null)[]): LoggedWrites {
  const all = commands.flatMap((data, n) =>
    data === null ? [] : ({ type: 'entry', kind: 'command', index: n + 1, term: 2, data } as unknown as LogEntry),
  );
  const runs = all.map(({ index }) => ({ term: 2, first: index, last: index }));
  const entries = ({ from = 0, to = Infinity } = {}) => all.filter(({ index }) => index >= from && index <= to);
  return new LoggedWrites({ runs, entries, isEndKnown: true, highestTerm: 2 });
}
