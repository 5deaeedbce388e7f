import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { MembershipChangeReport } from '../../../src/cli/cluster/membership-command.ts';
import type { MemberList } from '../../../src/engine/live/member-list.ts';
import { cli, type TestLab, until } from '../../helpers/lab.ts';
import { connect, leaderOf, list, live, ruleOf, settled, started, WatchedLab } from '../../helpers/live-lab.ts';
import { LiveWriter } from '../../helpers/live-writer.ts';
import { pause } from '../../helpers/pause.ts';

describe('members added, replaced and lost under load', function () {
  this.timeout(600_000);
  const watched = new WatchedLab();
  let lab: TestLab;
  before(async () => {
    await watched.start();
    lab = watched.lab;
  });
  after(() => watched.end());

  it('changes one member at a time under load; no acknowledged write is lost or doubled', async () => {
    const prefix = 'load/';
    const { revision: from } = (await live<{ revision: number }>(lab, 0, 'kv', 'put', 'mark', 'before the load'))
      .envelope.data;
    const watch = watched.watching('kv', 'watch', prefix, '--prefix', '--from-revision', String(from));
    const writer = await LiveWriter.start(lab.connection, { prefix, tasks: 4, everyMs: 10 });
    let caseDir = '';
    try {
      await writer.nextAck();

      // A preview changes nothing; adding waits until the member has caught up; doing it again changes nothing.
      const n4 = (await started(lab, 'n4')).address;
      const preview = (await live<MembershipChangeReport>(lab, 0, 'member', 'add', 'n4', n4)).envelope;
      assert.deepEqual(
        [preview.data.state, preview.data.changed, preview.data.after.learners],
        ['preview', false, ['n4']],
      );
      assert.match(preview.next[0] ?? '', /member add n4 .* --execute$/);
      assert.equal((await list(lab)).members.length, 3);
      const added = (await live<MembershipChangeReport>(lab, 0, 'member', 'add', 'n4', n4, '--execute')).envelope.data;
      assert.deepEqual(
        [added.state, added.changed, added.steps.map((step) => step.status)],
        ['done', true, ['done', 'done']],
      );
      assert.equal(
        (await live<MembershipChangeReport>(lab, 0, 'member', 'add', 'n4', '--execute')).envelope.data.state,
        'already',
        'a practice cluster knows the address',
      );
      await live(lab, 0, 'member', 'wait', 'n4');
      assert.equal(
        (await live<MembershipChangeReport>(lab, 0, 'member', 'promote', 'n4', '--execute')).envelope.data.state,
        'done',
      );
      assert.deepEqual((await list(lab)).members.filter((member) => member.role === 'voter').length, 4);

      // Removing the leader: it hands over first.
      const leader = await leaderOf(lab);
      const removed = (await live<MembershipChangeReport>(lab, 0, 'member', 'remove', leader, '--execute')).envelope
        .data;
      assert.equal(removed.state, 'done');
      assert.equal(
        (await live<MembershipChangeReport>(lab, 0, 'member', 'remove', leader, '--execute')).envelope.data.state,
        'already',
      );
      assert.equal(
        ruleOf(await live(lab, 4, 'member', 'add', leader, (await lab.member(leader)).address, '--execute')),
        'id-reused',
      );
      await lab.order({ kind: 'kill', ids: [leader], signal: 'SIGKILL' });
      await writer.nextAck();

      // Replacing a live member, with a journal of every step.
      const voters = (await list(lab)).members.map((member) => member.id);
      const old = voters.find((voter) => voter !== 'n4') ?? '';
      const n5 = (await started(lab, 'n5')).address;
      caseDir = path.join(lab.root, 'case');
      const replaced = (
        await live<MembershipChangeReport>(lab, 0, 'member', 'replace', old, 'n5', n5, '--execute', '--case', caseDir)
      ).envelope.data;
      assert.deepEqual(
        replaced.steps.map((step) => step.id),
        ['add-learner n5', 'wait n5', 'promote n5', `remove ${old}`],
      );
      const journal = fs
        .readFileSync(replaced.journal ?? '', 'utf8')
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line) as { event: string });
      assert.deepEqual(
        journal.map((value) => value.event),
        ['run', ...replaced.steps.flatMap(() => ['started', 'ended'])],
      );
      assert.equal(
        (await live<MembershipChangeReport>(lab, 0, 'member', 'replace', old, 'n5', n5, '--execute', '--case', caseDir))
          .envelope.data.state,
        'already',
      );
      assert.deepEqual(
        (await list(lab)).members.map((member) => member.id).sort(),
        voters.map((voter) => (voter === old ? 'n5' : voter)).sort(),
      );

      await lab.order({ kind: 'kill', ids: [old], signal: 'SIGKILL' });

      // Handing over, with the gap measured under load.
      const before = await leaderOf(lab);
      const stepped = (
        await live<{
          before: { leader: string; term: number };
          after: { leader: string; term: number };
          gapMs: number;
        }>(lab, 0, 'leader', 'stepdown', '--execute')
      ).envelope.data;
      assert.equal(stepped.before.leader, before);
      assert.notEqual(stepped.after.leader, before);
      assert.ok(stepped.after.term > stepped.before.term);
      assert.ok(stepped.gapMs > 0, `gap ${stepped.gapMs} ms`);

      // kill -9 of the leader, and back.
      const victim = await leaderOf(lab);
      await lab.order({ kind: 'kill', ids: [victim], signal: 'SIGKILL' });
      await writer.nextAck();
      const degraded = await until('the list to show the dead member', async () => {
        const ran = await cli<MemberList>('member', 'list', '--lab', lab.dir, '--json');
        return ran.code === 3 && ran.envelope.data.members.some((member) => member.id === victim && !member.healthy)
          ? ran.envelope
          : null;
      });
      assert.deepEqual(
        [degraded.data.failuresTolerated, degraded.findings.map((finding) => finding.rule)],
        [0, ['member-down', 'no-margin']],
      );
      await lab.order({ kind: 'start', id: victim });
      await live(lab, 0, 'member', 'wait', victim);

      // The leader cut off, and healed.
      const cut = await leaderOf(lab);
      const others = (await lab.status()).members.map((member) => member.id).filter((member) => member !== cut);
      await lab.order({
        kind: 'links',
        links: others.flatMap((id) => [
          { from: cut, to: id },
          { from: id, to: cut },
        ]),
        fault: { mode: 'cut' },
      });
      await until(
        'another leader',
        async () =>
          (await cli<{ leader: string }>('leader', 'show', '--lab', lab.dir, '--json')).envelope.data.leader !== cut,
      );
      await writer.nextAck();
      await lab.order({ kind: 'heal' });
      await live(lab, 0, 'member', 'wait', cut);
      await writer.nextAck();
    } finally {
      await writer.stop();
    }
    assert.ok(writer.acked.size > 200, `${writer.acked.size} writes were acknowledged`);
    await readBack(lab, writer, prefix);
    await until('the watch to tell the last write', () => watch.rows<{ key: string }>().length >= writer.acked.size);
    await pause(200);
    assert.equal(await watch.interrupt(), 0);
    checkWatch(watch.rows(), writer);
    assert.ok(watch.stderr.includes('still watching:') || watch.stderr === '', watch.stderr);
  });
});

/** Every acknowledged write is there with its value, and in the log of a member exactly once. */
async function readBack(lab: TestLab, writer: LiveWriter, prefix: string): Promise<void> {
  await settled(lab);
  const cluster = await connect(lab);
  try {
    const kv = cluster.kv();
    const valueOf = async (key: string) =>
      (await kv.get(Buffer.from(key), { level: { kind: 'linearizable' }, timeoutMs: 5000 })).found;
    for (const [key, { revision, value }] of writer.acked) {
      const found = await valueOf(key);
      assert.deepEqual(
        [found === null ? null : Buffer.from(found.value).toString(), found?.revision],
        [value, revision],
        key,
      );
    }
    for (const key of writer.failed) assert.equal(await valueOf(key), null, `${key} was told failed`);
  } finally {
    await cluster.close();
  }
  const { members } = await list(lab);
  for (const { id } of members) {
    const place = lab.connection.members.find((member) => member.id === id)?.dataDir ?? '';
    const ran = await cli('inspect', 'log', place, '--format', 'ndjson');
    assert.equal(ran.code, 0, ran.stderr);
    const counts = new Map<string, number>();
    let oldest = Number.POSITIVE_INFINITY;
    for (const line of ran.stdout.trimEnd().split('\n')) {
      const { key, index } = JSON.parse(line) as { key: string | null; index: number };
      oldest = Math.min(oldest, index);
      if (key?.startsWith(prefix)) counts.set(key, (counts.get(key) ?? 0) + 1);
    }
    for (const [key, { revision }] of writer.acked)
      if (revision >= oldest) assert.equal(counts.get(key), 1, `${key} in the log of ${id}`);
    for (const key of writer.failed)
      assert.equal(counts.get(key) ?? 0, 0, `${key} was told failed and is in the log of ${id}`);
    for (const key of writer.unknown) assert.ok((counts.get(key) ?? 0) <= 1, `${key} twice in the log of ${id}`);
  }
}

/** The watch told every acknowledged write once, in the order of revisions, through all changes of leaders. */
function checkWatch(rows: readonly { type: string; key: string; revision: number }[], writer: LiveWriter): void {
  const revisions = rows.map((row) => row.revision);
  assert.deepEqual(
    revisions,
    [...new Set(revisions)].sort((a, b) => a - b),
  );
  const told = new Set(rows.map((row) => row.key));
  for (const key of writer.acked.keys()) assert.ok(told.has(key), `the watch missed ${key}`);
  for (const key of writer.failed) assert.ok(!told.has(key), `the watch told ${key}`);
}
