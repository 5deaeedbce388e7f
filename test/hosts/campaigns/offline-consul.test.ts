// The bed's Consul is older than server_metadata.json and ignores it, so the test writes that file.
import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { assertFullStrength, previewAndExecute, recoverRun, writeKeys } from '../run-helpers.ts';

describe('recover run on an intact Consul that was stopped for eight days', function () {
  this.timeout(200_000);
  const theBed = useBed({ product: 'consul' });

  it('prints the commands that let it start with its data', async () => {
    const bed = theBed();
    const keys = await writeKeys(bed, 'kept', 1);
    await Promise.all(bed.members.map((n) => bed.root(n, 'systemctl kill -s KILL consul; systemctl stop consul')));
    const lastSeen = JSON.stringify({ last_seen_unix: Math.floor(Date.now() / 1000) - 8 * 86_400 });
    for (const n of bed.members)
      await bed.root(n, 'printf %s "$1" >"$2/server_metadata.json"', lastSeen, bed.installer.dataDir);
    const findMoves = async (): Promise<string[]> =>
      (await recoverRun(bed)).data.risks.flatMap((risk) => /before the run: (.*)/.exec(risk)?.[1] ?? []);

    const moves = await findMoves();
    assert.equal(moves.length, 3);
    for (const move of moves) await bed.client(['sh', '-c', move]);
    assert.deepEqual(await findMoves(), []);
    await assertFullStrength(bed, await previewAndExecute(bed, 'start'), keys);
  });
});
