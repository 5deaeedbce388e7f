import assert from 'node:assert/strict';
import fs from 'node:fs';
import { KILL_POINTS, killAt, useEarlierRelease } from '../../helpers/earlier-release.ts';
import { SALVAGE_RELEASE } from '../../helpers/released-build.ts';
import { LAPTOP, useBed, waitFor } from '../bed/bed.ts';
import { operatorsOn } from '../operators.ts';
import { writeKeys } from '../run-helpers.ts';

const OLD = 'node /opt/released/bin/run.js';
const NEW = 'raft-inspector';

describe(`changes on hosts beside ${SALVAGE_RELEASE}, which keeps no record there`, function () {
  this.timeout(900_000);
  const release = useEarlierRelease(SALVAGE_RELEASE);
  const bed = useBed({
    product: 'etcd',
    electionMs: 500,
    lifeSeconds: 3600,
    customize(disk, n) {
      if (n === LAPTOP) disk.share(release(), '/opt/released');
    },
  });
  const { begin, type, onHosts } = operatorsOn(bed);
  const appears = (file: string, text: string) =>
    waitFor(text, () => fs.readFileSync(bed().laptopPath(file), 'utf8').includes(text), 120_000, 5);

  async function succeed(who: string, line: string) {
    const answer = await type(who, line);
    assert.equal(answer.code, 0, answer.said);
    return answer;
  }

  for (const [first, second] of [
    [OLD, NEW],
    [NEW, OLD],
  ] as const)
    it(`keeps ${second === OLD ? 'that release' : 'this one'} out of a running upgrade, by the hosts and by the key`, async () => {
      const who = first === OLD ? 'old-first' : 'new-first';
      const endpoint = `--endpoint ${bed().endpoint(3)}`;
      await succeed(who, onHosts('upgrade plan --to 3.5.16 -o one.yaml', first));
      await succeed(who, onHosts('upgrade plan --to 3.5.16 -o hosts.yaml', second));
      await succeed(who, `${second} upgrade plan --to 3.5.16 -o key.yaml --hook-restart false ${endpoint}`);
      const running = begin(who, `${first} upgrade run one.yaml --execute`);
      await appears(`${who}/one.yaml.run/journal.ndjson`, '"run"');
      const [byHosts, byKey] = await Promise.all(
        ['hosts.yaml', 'key.yaml'].map((file) => type(who, `${second} upgrade run ${file} --execute`)),
      );
      assert.match(byHosts?.error?.message ?? '', /^hosts-locked/, byHosts?.said);
      assert.match(byKey?.error?.message ?? '', /^upgrade-running/, byKey?.said);
      await appears(`${who}/one.yaml.run/journal.ndjson`, '"stopped"');
      await running.killGroup();
      const { data } = await succeed(who, `${NEW} upgrade run one.yaml --execute`);
      assert.equal(data.state, 'done');
      assert.deepEqual(await bed().readAll(3), {});
    });

  it('puts right a drill in which that release was killed', async () => {
    const keys = await writeKeys(bed(), 'own', 3);
    const [line = ''] = (await succeed('drill', onHosts('drill run quorum-loss-3', OLD))).next;
    const running = begin('drill', line.replace(NEW, OLD));
    await appears('drill/drills/history/hosts.run/journal.ndjson', '"recovering"');
    await running.killGroup();
    await succeed('drill', line);
    await bed().waitHealthy();
    assert.deepEqual(await bed().readAll(3), keys);
  });

  async function killRecovery(who: string): Promise<string> {
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
    const [line = ''] = (await succeed(who, onHosts('recover run --skip-rehearsal', OLD))).next;
    const caseDir = bed().laptopPath(`${who}/case-etcd-1`);
    await killAt(begin(who, line.replace(NEW, OLD)), KILL_POINTS[1]!, caseDir, bed().path(3, '/var/lib/etcd'));
    return line;
  }

  it('undoes a recovery in which that release was killed, and finishes one', async () => {
    await bed().reset();
    const keys = await writeKeys(bed(), 'before', 3);
    await killRecovery('undone');
    await succeed('undone', (await succeed('undone', `${NEW} recover undo`)).next[0]!);
    await bed().root(3, 'rm -rf /var/lib/raft-inspector/changes');
    const { data } = await succeed('finished', await killRecovery('finished'));
    assert.deepEqual([data.source, await bed().readAll(1)], ['etcd-3', keys]);
  });

  it('neither stops nor undoes the cluster that a colleague has finished without a record', async () => {
    await bed().reset();
    await writeKeys(bed(), 'before', 3);
    const line = await killRecovery('first');
    const preview = await succeed('colleague', onHosts('recover run'));
    assert.match(preview.data.loss.lines[0], /not known what an earlier recovery has lost/);
    await succeed('colleague', preview.next[0]!);

    const undo = await type('first', `${NEW} recover undo --execute`);
    assert.match(undo.error?.message ?? '', /^other-plan/, undo.said);
    const { data } = await succeed('first', `${line} --keep etcd-3`);
    assert.equal(data.changed, false);
    await bed().waitHealthy();
  });
});
