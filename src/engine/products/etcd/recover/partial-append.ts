import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryTarget } from '../../../disk/recovery-target.ts';
import { copyFile } from '../../../system/copy.ts';
import { partialOf, writeAt } from '../../../system/partial-file.ts';
import { RECORD } from '../disk/wal-frame.ts';
import { encodeConfChangeEntry, encodeHardState } from '../write/raft-messages.ts';
import { WalEncoder } from '../write/wal.ts';
import { etcdAppendTarget } from './append.ts';
import { appendSchema } from './parameters.ts';

/** Like `etcdAppendTarget`, but it also appends to a segment of which only parts have been fetched. */
export const partialAppendTarget: RecoveryTarget = {
  ...etcdAppendTarget,
  async build(request) {
    const { tail, endOffset, crc, term, vote, commit, changes } = appendSchema.parse(request.parameters);
    const [from, to] = [path.join(request.dataDir, tail), path.join(request.into, tail)];
    const partial = partialOf(from);
    if (partial === null) return etcdAppendTarget.build(request);
    const encoder = new WalEncoder(crc);
    const records = Buffer.concat([
      ...changes.map(({ index, ...change }) =>
        encoder.record(RECORD.entry, encodeConfChangeEntry({ term, index }, change)),
      ),
      encoder.record(RECORD.state, encodeHardState({ term, vote, commit })),
    ]);
    // An unfinished record after the end of the log is overwritten with zeros.
    const length = Math.max(records.length, partial.origin.contentEnd - endOffset);
    await copyFile(from, to);
    await using file = await fs.promises.open(to, 'r+');
    writeAt(file.fd, tail, Buffer.concat([records], length), endOffset);
  },
};
