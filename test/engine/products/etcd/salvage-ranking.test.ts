import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { collectEvidence } from '../../../../src/engine/cluster/pick/collect.ts';
import type { OperatorFacts } from '../../../../src/engine/cluster/pick/facts.ts';
import { compareDisks } from '../../../../src/engine/cluster/pick/open-survey.ts';
import { examine } from '../../../../src/engine/cluster/pick/pick.ts';
import { searchSalvage } from '../../../../src/engine/cluster/pick/salvage.ts';
import { describeLoss, pickAmong } from '../../../../src/engine/cluster/rankings.ts';
import { etcdReader } from '../../../../src/engine/products/etcd/disk/reader.ts';
import { chooseSource } from '../../../../src/engine/workflows/recover/plan/refusals.ts';
import { overwrite } from '../../../helpers/bolt-damage.ts';
import { ensureBuilt, runJson } from '../../../helpers/cli.ts';
import { copyMember } from '../../../helpers/corpus.ts';

const DB = 'member/snap/db';

/** n1 has committed entry 3791 of 3797, and n2 ends at 7318. Both get the db of n1, which has applied 3665. */
describe('the choice between an intact etcd member and one with later entries behind a hole', () => {
  let members: Record<'n1' | 'n2', string>;

  beforeEach(() => {
    members = { n1: copyMember('etcd/quorum-loss-3516', 'n1'), n2: copyMember('etcd/quorum-loss-3516', 'n2') };
    fs.copyFileSync(path.join(members.n1, DB), path.join(members.n2, DB));
  });

  afterEach(() => {
    for (const directory of Object.values(members)) fs.rmSync(path.dirname(directory), { recursive: true });
  });

  function loseEntries(from: number, to: number): { file: string; byteOffset: number } {
    const records = [...etcdReader.read(members.n2, { depth: 'log' }).records({ from, to })];
    const { byteOffset, file: name } = records[0]!;
    const file = path.join(members.n2, name);
    overwrite(file, byteOffset, Buffer.alloc(records.at(-1)!.byteOffset - byteOffset));
    return { file, byteOffset };
  }

  /** Searches for a salvage, and chooses the source as a plan does. */
  async function choose(facts: OperatorFacts = {}): Promise<{ source: string; losses: string; advice: string }> {
    const disks = Object.entries(members).map(([label, directory]) => {
      const reading = etcdReader.read(directory, {});
      const evidence = collectEvidence(reading, { label, tool: 'test' });
      return { reading, evidence, place: { directory, isOriginal: true } };
    });
    const evidences = disks.map(({ evidence }) => evidence);
    const pairs = compareDisks(disks);
    const usual = examine(evidences, facts, { pairs });
    const { best, hopeless } = await searchSalvage(disks, usual, facts, { backups: [], login: null });
    const outcome = examine(evidences, facts, { pairs, salvaged: best ?? undefined });
    const { label } = chooseSource(outcome.report, outcome, undefined, () => false);
    return { source: label, losses: best?.salvage.losses.join(' ') ?? '', advice: hopeless.join(' ') };
  }

  it('takes the salvage if it keeps more entries, and says that the other member has those of the hole', async () => {
    loseEntries(3793, 3796);
    const { source, losses } = await choose();
    assert.equal(source, 'n2');
    assert.match(losses, /Entries that n2 has lost may be intact on n1/);
  });

  it('does not name a member whose log ends before the hole', async () => {
    loseEntries(3900, 3905);
    const { source, losses } = await choose();
    assert.equal(source, 'n2');
    assert.doesNotMatch(losses, /intact on/);
  });

  it('keeps the intact member if it holds more entries of the hole than follow it', async () => {
    loseEntries(3792, 7316);
    assert.equal((await choose()).source, 'n1');
  });

  it('keeps the intact member if it has committed an entry of the hole, and says why', async () => {
    loseEntries(3700, 3705);
    const { source, advice } = await choose();
    assert.equal(source, 'n1');
    assert.match(advice, /A salvage of n2 would reach entry 7318, but is not used/);
  });

  it('takes a salvage that has the applied entries of the other member only in the copy of a cut segment', async () => {
    const { file, byteOffset } = loseEntries(3000, 3005);
    fs.copyFileSync(file, `${file}.broken`);
    fs.truncateSync(file, byteOffset);
    assert.equal((await choose({ acked: [{ term: 2, index: 7000 }] })).source, 'n2');
  });

  it('names that copy and its entries in the loss of a recovery without a salvage', () => {
    const { file, byteOffset } = loseEntries(7000, 7005);
    fs.copyFileSync(file, `${file}.broken`);
    fs.truncateSync(file, byteOffset);
    const reading = etcdReader.read(members.n2, {});
    const evidence = collectEvidence(reading, { label: 'n2', tool: 'test' });
    const { verdict, lines } = describeLoss(pickAmong([{ host: { name: 'n2' }, reading, evidence }] as never));
    assert.equal(verdict, 'possible');
    assert.match(lines.join(' '), /On n2, .* entries 700\d-7318 are whole in it.* keep \S+\.wal\.broken/);
  });

  it('refuses to drop entries in doubt that the salvage applies itself', () => {
    ensureBuilt();
    loseEntries(3900, 3905);
    const words = ['recover', 'plan', 'n2', '--salvage', '--in-doubt', 'drop', '-o', 'plan.json'];
    const { code, envelope } = runJson(words, { cwd: path.dirname(members.n2) });
    assert.equal(code, 2);
    assert.match(envelope.error?.message ?? '', /up to 7318 itself, and cannot drop those after 7306/);
  });
});
