import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { nativeReader } from '../../../../../src/engine/products/embedded/disk/reader.ts';
import { InspectorError } from '../../../../../src/engine/errors.ts';
import type { RecoveryPlan } from '../../../../../src/engine/model/plan.ts';
import { OFFLINE_WORLD } from '../../../../../src/engine/operations/install/world.ts';
import { Chance, MutableTree } from '../../../../helpers/mutations.ts';
import { apply, planOf } from '../../../../helpers/recover-native.ts';
import { treeFingerprint } from '../../../../helpers/tree-fingerprint.ts';
import {
  COMMIT,
  editFile,
  flipEntry,
  type Kind,
  KINDS,
  LAST,
  pairsAt,
  servedBy,
  writeMember,
} from './damaged-members.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { undoPlan } from '../../../../helpers/undo-plan.ts';

const SEEDS = Number(process.env['RAFT_INSPECTOR_SALVAGE_SEEDS'] ?? 10);
const FIRST_SEED = Number(process.env['RAFT_INSPECTOR_SALVAGE_FROM'] ?? 1);

describe('the last resort: a damaged member of the embedded engine', function () {
  this.timeout(60_000);
  let root: string;
  let copies = 0;
  before(async () => {
    root = temporaryDirectory('native-salvage-');
    for (const kind of Object.keys(KINDS)) await writeMember(path.join(root, kind), kind as Kind);
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  function copyOf(kind: Kind): string {
    const directory = path.join(root, `copy-${copies++}`, 'n1');
    fs.cpSync(path.join(root, kind), directory, { recursive: true });
    return directory;
  }
  const remove = (directory: string, file: string): void => fs.rmSync(path.join(directory, file));
  const flipSnapshot = (directory: string, index: number): void => {
    const name = fs.readdirSync(path.join(directory, 'snapshots')).find((name) => name.includes(`-${index}-`))!;
    editFile(path.join(directory, 'snapshots', name), (bytes) => (bytes[100]! ^= 1));
  };
  /** On copies: as it is, and without its state, as a member that joins gets it. */
  async function assertServes(directory: string, kind: Kind, last: number): Promise<void> {
    for (const left of ['nothing', 'state']) {
      const copy = `${directory}-without-${left}`;
      fs.cpSync(directory, copy, { recursive: true, filter: (file) => path.basename(file) !== left });
      const { pairs, sessionRows } = await servedBy(copy, KINDS[kind].keys);
      assert.deepEqual(pairs, pairsAt(last));
      assert.equal(sessionRows > 0, last > 1, 'client sessions are kept');
    }
  }
  const lossOf = ({ why: { loss } }: RecoveryPlan) => [loss.verdict, loss.safeTo, loss.missing?.to ?? null];

  const cases: {
    name: string;
    kind: Kind;
    damage: (directory: string) => void;
    keeps: [from: string, baseIndex: number, last: number];
    loss: [verdict: string, safeTo: number, missingTo: number | null];
  }[] = [
    {
      name: 'loses nothing to a flipped bit that its state has passed',
      kind: 'young',
      damage: (directory) => flipEntry(directory, 150),
      keeps: ['state', COMMIT, LAST],
      loss: ['unknown', COMMIT, null],
    },
    {
      name: 'loses nothing when that bit is in the last entry that its state applied',
      kind: 'young',
      damage: (directory) => flipEntry(directory, COMMIT),
      keeps: ['state', COMMIT, LAST],
      loss: ['unknown', COMMIT, null],
    },
    {
      name: 'ends before that bit when the state is gone too, and says what is lost',
      kind: 'young',
      damage: (directory) => (flipEntry(directory, 150), remove(directory, 'state/data.mdb')),
      keeps: ['log', 0, 149],
      loss: ['certain', 149, COMMIT],
    },
    {
      name: 'ends before a flipped bit among the entries in doubt',
      kind: 'trimmed',
      damage: (directory) => flipEntry(directory, LAST - 2),
      keeps: ['snapshot', 212, LAST - 3],
      loss: ['unknown', COMMIT, null],
    },
    {
      name: 'goes on from the older snapshot when the newer one is bad',
      kind: 'trimmed',
      damage: (directory) => flipSnapshot(directory, 212),
      keeps: ['snapshot', 112, LAST],
      loss: ['unknown', COMMIT, null],
    },
    {
      name: 'goes on from its state when no snapshot is left',
      kind: 'trimmed',
      damage: (directory) => fs.rmSync(path.join(directory, 'snapshots'), { recursive: true }),
      keeps: ['state', COMMIT, LAST],
      loss: ['unknown', COMMIT, null],
    },
    {
      name: 'keeps what its state applied when the write-ahead file is missing',
      kind: 'killed',
      damage: (directory) => remove(directory, 'raft/wal'),
      keeps: ['state', 332, 332],
      loss: ['unknown', 332, null],
    },
    {
      name: 'keeps the write-ahead file up to a flipped bit in it',
      kind: 'killed',
      damage: (directory) => flipEntry(directory, 377),
      keeps: ['snapshot', 112, 376],
      loss: ['certain', 376, COMMIT],
    },
    {
      name: 'keeps the write-ahead file up to a lost block, beyond its state',
      kind: 'killed',
      damage: (directory) => {
        const block = [...nativeReader.read(directory, {}).records({ from: 385, to: 385 })][0]!.byteOffset & ~4095;
        editFile(path.join(directory, 'raft/wal'), (bytes) => bytes.fill(0, block, block + 4096));
      },
      keeps: ['snapshot', 112, 382],
      loss: ['unknown', 372, null],
    },
    {
      name: 'is rebuilt without its key when it is encrypted, but not from its state',
      kind: 'encrypted',
      damage: (directory) => flipEntry(directory, 250),
      keeps: ['snapshot', 212, 249],
      loss: ['certain', 249, COMMIT],
    },
  ];
  for (const { name, kind, damage, keeps, loss } of cases)
    it(name, async () => {
      const directory = copyOf(kind);
      damage(directory);
      const { salvage } = nativeReader.read(directory, {}).report;
      assert.deepEqual([salvage?.from, salvage?.baseIndex, salvage?.lastEntry.index], keeps);
      if (loss[0] === 'certain') await assert.rejects(planOf([directory]), { rule: 'certain-loss' });
      const plan = await planOf([directory], { overrides: ['certain-loss'] });
      assert.deepEqual(lossOf(plan), loss);
      const fingerprint = () => treeFingerprint(directory, 'bytes').map((line) => line.replace(/ [cm]time=\d+/g, ''));
      const before = fingerprint();
      await apply(plan);
      await assertServes(directory, kind, keeps[2]);
      await undoPlan(plan, { caseDir: null, overrides: [] }, OFFLINE_WORLD);
      assert.deepEqual(fingerprint(), before);
    });

  for (const isLogWhole of [true, false])
    it(`does not keep a damaged state, beside a log that is ${isLogWhole ? 'whole' : 'damaged'}`, async () => {
      const directory = copyOf('trimmed');
      editFile(path.join(directory, 'state/data.mdb'), (bytes) => {
        const value = `value of entry ${COMMIT - 20}`;
        for (let at = bytes.indexOf(value); at >= 0; at = bytes.indexOf(value)) bytes[at]! ^= 1;
      });
      if (!isLogWhole) flipEntry(directory, 120);
      await apply(await planOf([directory]));
      await assertServes(directory, 'trimmed', LAST);
    });

  it('drops what is in doubt when told to', async () => {
    const directory = copyOf('young');
    flipEntry(directory, 150);
    await apply(await planOf([directory], { inDoubt: 'drop' }));
    assert.deepEqual((await servedBy(directory)).pairs, pairsAt(COMMIT));
  });

  it('needs the voters and its address when the only configuration is damaged', async () => {
    const directory = copyOf('young');
    flipEntry(directory, 1);
    await assert.rejects(planOf([directory]), { code: 'NO_CANDIDATE' });
    await apply(await planOf([directory], { facts: { voters: 3 }, selfAddress: '127.0.0.1:7001' }));
    assert.deepEqual((await servedBy(directory)).pairs, pairsAt(LAST));
  });

  it('is the disk that keeps most, and none where a whole one qualifies', async () => {
    const [first, second, whole] = [copyOf('killed'), path.join(root, 'n2'), path.join(root, 'n3')];
    await writeMember(second, 'killed', 'n2');
    await writeMember(whole, 'killed', 'n3');
    remove(first, 'raft/wal');
    flipEntry(second, LAST);
    const places = [`first=${first}`, `second=${second}`];
    assert.equal((await planOf(places)).source, 'second');
    assert.equal((await planOf([...places, `whole=${whole}`])).source, 'whole');
  });

  for (const kind of Object.keys(KINDS) as Kind[])
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++)
      it(`serves the history up to where the plan says: ${kind}, RAFT_INSPECTOR_SALVAGE_FROM=${seed}`, async () => {
        const directory = copyOf(kind);
        const [chance, tree] = [new Chance(seed), new MutableTree(directory, null)];
        const done = [];
        // Most damage falls on bytes that nothing reads.
        while (done.length < 50 && nativeReader.read(directory, {}).report.startable.ok) {
          const mutation = tree.mutate(chance);
          if (['directory', 'fifo', 'link-loop'].includes(mutation.kind)) tree.restore(mutation);
          else done.push(mutation);
        }
        const { salvage } = nativeReader.read(directory, {}).report;
        const request = { overrides: ['certain-loss'], facts: { voters: 3 }, selfAddress: '127.0.0.1:7001' };
        if (salvage === undefined) return await assert.rejects(planOf([directory], request), InspectorError);
        const plan = await planOf([directory], request);
        await apply(plan);
        await assertServes(directory, kind, plan.keepTo);
        const { safeTo, verdict } = plan.why.loss;
        assert.ok(safeTo <= Math.min(COMMIT, plan.keepTo) && verdict !== 'none', JSON.stringify(done));
        fs.rmSync(path.dirname(directory), { recursive: true });
      });
});
