// Two stories of the simulator on real servers. `npm run test:outages:hosts` plays any number of them.
import assert from 'node:assert/strict';
import { checkGivenUp, execute, itAfter, listMissingKeys } from '../outages/real/directed.ts';
import { repairAndJudge } from '../outages/real/play.ts';
import { typeOnHosts } from '../outages/real/terminal.ts';
import { parseStory } from '../outages/story.ts';

const DAMAGED_DATABASE = '3/lag:3,baddb:1,rollback:2';

itAfter(
  { product: 'etcd' },
  DAMAGED_DATABASE,
  'recovers from the intact log beside a damaged database',
  async (stage) => {
    const { verdict, reason, trail, first } = await repairAndJudge(stage, parseStory(DAMAGED_DATABASE));
    assert.deepEqual(
      [verdict, first.diagnosis, first.situation],
      ['repaired', 'majority-lost', 'recover'],
      `${reason} ${trail.join(' ')}`,
    );
    assert.deepEqual(await listMissingKeys(stage), []);
  },
);

itAfter(
  { product: 'consul' },
  '3/lag:3,crash:1,crash:2,force:3,busy',
  'asks before it gives up writes, and shows the way back to them',
  async (stage) => {
    const doctor = await typeOnHosts(stage, 'doctor');
    assert.deepEqual([doctor.code, doctor.data?.diagnosis?.cause], [3, 'other-history'], doctor.said);
    const refused = await typeOnHosts(stage, 'recover run');
    assert.deepEqual([refused.code, refused.data?.situation], [4, 'conflict'], refused.said);

    const preview = await typeOnHosts(stage, 'recover run --keep consul-3');
    assert.equal(preview.data?.loss?.verdict, 'certain', preview.said);
    const place = await checkGivenUp(stage, await execute(stage, preview));
    await execute(stage, await typeOnHosts(stage, `kv restore --prefix ledger --source ${place} --include unproven`));
    assert.deepEqual(await listMissingKeys(stage), []);
  },
);
