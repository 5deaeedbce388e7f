import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryTarget } from '../../../disk/recovery-target.ts';
import { copyFile } from '../../../system/copy.ts';
import { partialOf, writeAt } from '../../../system/partial-file.ts';
import { WalEncoder } from '../write/wal.ts';
import { appendRecords, etcdAppendTarget } from './append.ts';
import { appendSchema } from './parameters.ts';

/** Like `etcdAppendTarget`, but it also appends to a segment of which only parts have been fetched. */
export const partialAppendTarget: RecoveryTarget = {
  ...etcdAppendTarget,
  async build(request) {
    const parameters = appendSchema.parse(request.parameters);
    const { tail, endOffset, crc } = parameters;
    const [from, to] = [path.join(request.dataDir, tail), path.join(request.into, tail)];
    const partial = partialOf(from);
    if (partial === null) return etcdAppendTarget.build(request);
    const encoder = new WalEncoder(crc);
    const records = Buffer.concat(appendRecords(parameters).map(({ type, data }) => encoder.record(type, data)));
    // An unfinished record after the end of the log is overwritten with zeros.
    const length = Math.max(records.length, partial.origin.contentEnd - endOffset);
    await copyFile(from, to);
    await using file = await fs.promises.open(to, 'r+');
    writeAt(file.fd, tail, Buffer.concat([records], length), endOffset);
  },
};
