// The directories a, b and c on the laptop stand for three operators, who share no case.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { useBed, waitFor } from './bed/bed.ts';
import { operatorsOn } from './operators.ts';
import { writeKeys } from './run-helpers.ts';

describe('hosts: a change that another operator continues', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd', electionMs: 500 });
  const { begin, type, onHosts } = operatorsOn(bed);
  const readAll = (): Promise<Record<string, string>> => bed().readAll(3);
  let killed: string;
  let later: Record<string, string>;

  it('shows a killed recovery to a colleague, who names the hosts by their addresses, and is told its loss', async () => {
    await writeKeys(bed(), 'before', 3);
    await bed().stopService(3);
    await writeKeys(bed(), 'lost', 1);
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
    killed = (await type('a', onHosts('recover run --skip-rehearsal'))).next[0]!;
    const running = begin('a', killed);
    const journal = bed().laptopPath('a/case-etcd-1/run.ndjson');
    await waitFor('the start', () => fs.readFileSync(journal, 'utf8').includes('"event":"serving"'), 120_000, 5);
    await running.killGroup();

    const addresses = bed().members.map((n) => bed().address(n));
    const doctor = await type('b', `raft-inspector doctor --host ${addresses.join()}`);
    assert.match(doctor.findings[0]?.message ?? '', /a recovery is not finished.*possible loss/, doctor.said);
    const done = await type('b', (await type('b', doctor.next[0]!)).next[0]!);
    assert.deepEqual([done.code, done.data.source, done.data.loss.verdict], [0, addresses[2], 'possible'], done.said);
    assert.ok(done.data.events.some(({ step, status }: never) => step === 'verify' && status === 'done'));
    later = await writeKeys(bed(), 'later', 3);
  });

  it('changes nothing when the first operator repeats the command, even with --keep', async () => {
    const again = await type('a', `${killed} --keep etcd-3`);
    assert.deepEqual([again.code, again.data.situation, again.data.changed], [0, 'healthy', false], again.said);
    await bed().waitHealthy();
  });

  it('takes no new write back without a warning, whoever undoes the run', async () => {
    const plain = await type('a', 'raft-inspector recover undo --execute');
    assert.equal(plain.code, 7, plain.said);
    assert.equal((await type('c', onHosts('recover status'))).code, 0);
    const preview = await type('c', onHosts('recover undo'));
    assert.deepEqual([preview.data.mayHaveWrites, preview.data.hosts.length], [true, 3], preview.said);
    const undone = await type('c', preview.next[0]!);
    assert.equal(undone.code, 0, undone.said);

    const recovered = await type('c', (await type('c', `${undone.next[0]} --skip-rehearsal`)).next[0]!);
    assert.equal(recovered.code, 0, recovered.said);
    assert.equal((await readAll())['later-1'], undefined);
    const restored = await type('c', `${undone.next[1]!.replace('<prefix>', 'later')} --execute`);
    assert.equal(restored.code, 0, restored.said);
    assert.equal((await readAll())['later-1'], later['later-1']);
  });

  it('continues a killed rolling restart from an empty directory', async () => {
    assert.equal((await type('d', onHosts('upgrade plan --soak 0s --to 3.5.16 -o up.yaml'))).code, 0);
    const running = begin('d', 'raft-inspector upgrade run up.yaml --execute');
    const journal = bed().laptopPath('d/up.yaml.run/journal.ndjson');
    await waitFor('a stop', () => fs.readFileSync(journal, 'utf8').includes('"stopped"'), 120_000, 5);
    await running.killGroup();
    const done = await type('e', onHosts('upgrade run --execute'));
    assert.deepEqual([done.code, done.data.state, done.data.changed], [0, 'done', true], done.said);
    const again = await type('d', 'raft-inspector upgrade run up.yaml --execute');
    assert.deepEqual([again.code, again.data.changed], [0, false], again.said);
    assert.deepEqual(
      Object.keys(await readAll()).filter((key) => key.startsWith('raft-inspector')),
      [],
    );
  });

  it('lets a new run follow an undo whose old server does not start', async () => {
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
    const done = await type('g', (await type('g', onHosts('recover run --skip-rehearsal'))).next[0]!);
    assert.equal(done.code, 0, done.said);
    const undo = (await type('g', onHosts('recover undo'))).next[0]!;
    await bed().root(3, 'echo ETCD_SNAPSHOT_COUNT=many >>/etc/default/etcd');
    const undone = await type('g', undo);
    assert.equal(undone.code, 8, undone.said);
    await bed().root(3, "sed -i '/SNAPSHOT_COUNT=many/d' /etc/default/etcd");
    const again = await type('h', (await type('h', onHosts('recover run --skip-rehearsal'))).next[0]!);
    assert.equal(again.code, 0, again.said);
    await bed().waitHealthy();
  });

  it('recovers although the records are damaged and cannot be replaced, and calls the earlier loss unknown', async () => {
    await bed().wipe(1);
    const spoil = 'cd /var/lib/raft-inspector/changes/etcd-*; echo "{" >recovery.json; mount --bind -o ro . .';
    for (const n of [2, 3]) await bed().root(n, spoil);
    const preview = await type('f', onHosts('recover run'));
    assert.match(preview.data.loss.lines[0], /not known what an earlier recovery has lost.*damaged/, preview.said);
    const done = await type('f', preview.next[0]!);
    assert.deepEqual([done.code, done.data.loss.verdict], [0, 'possible'], done.said);
  });
});
