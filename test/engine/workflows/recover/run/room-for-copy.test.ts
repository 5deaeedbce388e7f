import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Course } from '../../../../../src/engine/workflows/recover/run/course.ts';
import { findLackOfRoomForCopies } from '../../../../../src/engine/workflows/recover/run/given-up.ts';
import type { RunOptions } from '../../../../../src/engine/workflows/recover/run/options.ts';
import { dataOn, writeFiles } from '../../../../helpers/host-data.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../../helpers/linux-only.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('the copy before a start that may cut a log', () => {
  onlyOnLinux(HOST_SCRIPTS);
  it('is refused in the preview if its host has no room, unless it may be kept on this machine', async () => {
    const dataDir = writeFiles(temporaryDirectory('raft-inspector-room-'), { 'member/snap/db': 'rows' });
    const host = { name: 'db-1', server: { data: dataOn(dataDir) } };
    const course = { hosts: [{ host, action: 'start' }], atRisk: [{ host: 'db-1' }] } as unknown as Course;
    const hints = async (mayKeepCopy: boolean) =>
      (await findLackOfRoomForCopies(course, { mayKeepCopy } as RunOptions)).map(({ hint }) => hint);
    assert.deepEqual(await hints(false), []);
    const { bavail, bsize } = fs.statfsSync(dataDir);
    fs.truncateSync(path.join(dataDir, 'member/snap/db'), Math.min(bavail * bsize, 1024 ** 4));
    assert.match((await hints(false)).join(), /--no-data-on-hosts/);
    assert.deepEqual(await hints(true), []);
    fs.rmSync(dataDir, { recursive: true });
  });
});
