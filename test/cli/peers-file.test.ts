import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { movePeersFile } from '../../src/cli/recover/survey-pick.ts';
import { openPlaces } from '../../src/engine/sites/paths/open.ts';
import { surveyDisks } from '../../src/engine/cluster/pick/open-survey.ts';
import { examine } from '../../src/engine/cluster/pick/pick.ts';
import type { PickOutcome } from '../../src/engine/cluster/pick/pick-outcome.ts';
import { CONSUL_DISKS, layConsulDisk } from '../helpers/consul-disks.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { formatCommand } from '../../src/engine/model/command.ts';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';

describe('a peers.json that keeps a Consul server from starting', () => {
  let root: string;
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-peers-');
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  async function pickAt(place: string): Promise<PickOutcome> {
    const disks = await surveyDisks(await openPlaces([place]), { tool: 'test' });
    return examine(disks.map((disk) => disk.evidence));
  }

  for (const name of ['peers.json: addresses alone', 'peers.json: the name in place of the id'])
    it(`${name}: what is typed next leaves a disk that only has to be started`, async () => {
      const disk = CONSUL_DISKS.find((disk) => disk.name === name);
      assert.ok(disk);
      const directory = layConsulDisk(disk, root);
      const file = path.join(directory, 'raft/peers.json');
      fs.writeFileSync(`${file}.moved`, 'of an earlier time');
      for (const place of [directory, path.join(directory, 'raft')]) {
        const outcome = await pickAt(place);
        assert.equal(outcome.report.nothingToRecover, undefined);
        assert.deepEqual(movePeersFile(outcome).map(formatCommand), [
          `mv -n ${shellQuote(file)} ${shellQuote(`${file}.moved-2`)}`,
        ]);
      }
      execFileSync('sh', ['-c', movePeersFile(await pickAt(directory)).map(formatCommand)[0] ?? '']);
      const after = await pickAt(directory);
      assert.deepEqual([after.report.nothingToRecover?.start.length, movePeersFile(after)], [1, []]);
    });
});
