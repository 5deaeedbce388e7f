import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { restoreCommands } from '../../src/cli/recover/survey-pick.ts';
import { openPlaces } from '../../src/engine/sites/paths/open.ts';
import { surveyDisks } from '../../src/engine/cluster/pick/open-survey.ts';
import { examine } from '../../src/engine/cluster/pick/pick.ts';
import { EtcdWalWriter, putRequest } from '../helpers/etcd-wal-writer.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { formatCommand } from '../../src/engine/model/command.ts';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';

const CASE = path.resolve('fixtures/cases/etcd-read/db-behind-snapshot.tar.gz');
const [MEMBER, CLUSTER] = ['b2682f5b19e156c6', '348c97beb9edab06'];

describe('the way on from an etcd member with a gap before its log', () => {
  let root: string;
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-gap-');
    execFileSync('tar', ['-xzf', CASE, '-C', root]);
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  /** The db has applied 155 entries; the log that is left begins at 218. */
  function loseFirstSegments(): void {
    const wal = path.join(root, 'cp-1/member/wal');
    fs.rmSync(wal, { recursive: true });
    const writer = new EtcdWalWriter(wal, { memberId: MEMBER, clusterId: CLUSTER });
    const first = writer.file;
    writer.cut(218);
    writer.snapshot(3, 217);
    writer.state(3, MEMBER, 230);
    for (let index = 218; index <= 230; index++) writer.entry({ term: 3, index, data: putRequest(`k${index}`, 'v') });
    writer.close();
    fs.rmSync(first);
  }

  async function commands(place: string): Promise<string[]> {
    const disks = await surveyDisks(await openPlaces([place]), { tool: 'test' });
    return restoreCommands(examine(disks.map((disk) => disk.evidence))).map(formatCommand);
  }

  it('is the whole command, from its db, with its name and address', async () => {
    loseFirstSegments();
    const data = path.join(root, 'cp-1');
    const expected =
      `raft-inspector snapshot restore ${shellQuote(`${data}/member/snap/db`)} ` +
      `--into ${shellQuote(`${data}-restored`)} ` +
      `--name cp-1 --address http://127.0.0.1:21353 --override unverified-snapshot`;
    assert.deepEqual(await commands(data), [expected]);
    assert.deepEqual(await commands(path.join(data, 'member')), [expected]);
  });

  it('is not offered where the disk can be the source', async () => {
    assert.deepEqual(await commands(path.join(root, 'cp-1')), []);
  });
});
