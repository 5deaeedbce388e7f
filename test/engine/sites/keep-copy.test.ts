import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { PartialError } from '../../../src/engine/errors.ts';
import { keepCopy } from '../../../src/engine/sites/data/keep-copy.ts';
import { listData, type Listing } from '../../../src/engine/sites/data/listing.ts';
import { dataOn, readFiles, writeFiles } from '../../helpers/host-data.ts';
import { localHost } from '../../helpers/local-host.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../helpers/linux-only.ts';

const FILES = { 'member/snap/db': 'the db', 'member/wal/0 *.wal': 'the log' };
const SERVER = { pid: '1', program: 'etcd', file: 'db' };

describe('the copy of made-up data before a start', () => {
  onlyOnLinux(HOST_SCRIPTS);
  let root: string;
  beforeEach(() => (root = temporaryDirectory('raft-inspector-keep-copy-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  /** Lists the data on a host whose first copies of a file come out wrong. */
  async function listWithBadCopies(count: number): Promise<Listing> {
    const programs = writeFiles(path.join(root, 'programs'), { left: `${count}\n` });
    const script = `#!/bin/sh
PATH=\${PATH#*:} cp "$@" || exit 1
read -r left <'${programs}/left'
echo $((left - 1)) >'${programs}/left'
[ "$left" -le 0 ] || echo torn >"$3"
`;
    fs.writeFileSync(path.join(programs, 'cp'), script, { mode: 0o755 });
    const host = localHost('db-1', { PATH: `${programs}:${process.env['PATH']}` });
    return listData(dataOn(writeFiles(path.join(root, 'data'), FILES), { host }));
  }

  it('is made again if it differs from the files', async () => {
    const copy = await keepCopy(await listWithBadCopies(1), '1');
    assert.deepEqual([readFiles(copy!.directory), copy!.isVerified], [FILES, true]);
  });

  it('fails, and leaves nothing that looks like a copy, if it keeps differing', async () => {
    await assert.rejects(keepCopy(await listWithBadCopies(100), '1'), PartialError);
    assert.deepEqual(fs.readdirSync(path.join(root, 'data/.raft-inspector/copy-1')), []);
  });

  it('is kept, and is called unverified, if a running server keeps writing', async () => {
    const copy = await keepCopy({ ...(await listWithBadCopies(100)), user: SERVER }, '1');
    assert.deepEqual([fs.existsSync(copy!.directory), copy!.isVerified], [true, false]);
  });
});
