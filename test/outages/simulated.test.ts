import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { build } from 'esbuild';
import { ROOT } from '../helpers/cli.ts';
import type { Promised } from './simulated/checks.ts';
import { drawPodStory } from './simulated/pods.ts';
import { simulate } from './simulated/simulate.ts';
import { parseStory } from './story.ts';

const SEEDS = 300;
const SEEDS_FOR_A_FAULT = 2000;

interface PlantedFault {
  readonly title: string;
  /** Below `src/engine/cluster`. */
  readonly file: string;
  readonly right: string;
  readonly wrong: string;
  readonly breaks: Promised;
  readonly inPods?: true;
}

const FAULTS: readonly PlantedFault[] = [
  {
    title: 'a disk is started without a comparison',
    file: 'situation/accounts.ts',
    right: "action === 'start' && provenCluster(host) !== null",
    wrong: "action === 'start'",
    breaks: 'last-copy',
  },
  {
    title: 'a disk is set aside without a comparison',
    file: 'situation/accounts.ts',
    right: "action === 'join' ||",
    wrong: "action === 'join' || action === 'rejoin' ||",
    breaks: 'stated-loss',
  },
  {
    title: 'members are healthy although they differ',
    file: 'verdicts.ts',
    right: 'if (difference !== null)',
    wrong: 'if (false)',
    breaks: 'equal-members',
  },
  {
    title: 'the first host with the name of a member is stopped',
    file: 'may-stop.ts',
    right: 'const subject =',
    wrong:
      'return observed(hosts.find((each) => findClashes([member], each.identity).length > 0) ?? null); const subject =',
    breaks: 'right-server',
  },
  {
    title: 'a majority on silent nodes is called lost',
    file: 'situation/unseen-voters.ts',
    right: 'unseen.length < quorum',
    wrong: 'true',
    breaks: 'serving-majority',
    inPods: true,
  },
  {
    title: 'the claims of a set that was scaled down are ignored',
    file: 'situation/unseen-voters.ts',
    right: 'shortfall === null',
    wrong: 'true',
    breaks: 'unread-claims',
    inPods: true,
  },
];

/** Builds the simulator with one piece of the source changed. */
async function plant({ file, right, wrong, breaks }: PlantedFault): Promise<typeof simulate> {
  const source = fs.readFileSync(path.join(ROOT, 'src/engine/cluster', file), 'utf8');
  assert.equal(source.split(right).length, 2, `${file} has to contain "${right}" once`);
  const changed = { contents: source.replace(right, wrong), loader: 'ts' } as const;
  const outfile = path.join(ROOT, 'node_modules/.cache', `outages-${breaks}-${process.pid}.mjs`);
  await build({
    entryPoints: [path.join(ROOT, 'test/outages/simulated/simulate.ts')],
    outfile,
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    plugins: [
      { name: 'plant', setup: (plugin) => plugin.onLoad({ filter: new RegExp(`cluster/${file}$`) }, () => changed) },
    ],
  });
  return (await import(outfile).finally(() => fs.rmSync(outfile))).simulate;
}

describe('simulated outages', () => {
  it(`keeps its promises for ${SEEDS} seeds, and repairs most without a question`, async () => {
    let unasked = 0;
    let needless = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { title, trail, violation, isRepaired, questions, needlessQuestions } = await simulate(seed);
      assert.equal(violation, null, [title, ...trail, violation?.message].join('\n'));
      unasked += Number(isRepaired && questions.length === 0);
      needless += needlessQuestions;
    }
    assert.ok(
      unasked > 0.7 * SEEDS && needless < 0.04 * SEEDS,
      `${unasked} without a question, ${needless} needless questions`,
    );
  });

  it(`keeps its promises for ${SEEDS} seeds in a StatefulSet`, async () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { title, trail, violation } = await simulate(seed, drawPodStory(seed));
      assert.equal(violation, null, [title, ...trail, violation?.message].join('\n'));
    }
  });

  it('replays a seed exactly', async () => {
    assert.deepEqual(await simulate(7192), await simulate(7192));
  });

  for (const story of [
    '3/crash:3,lag:2,slow:1,force:1,busy',
    '3/lag:1,lag:3,force:3',
    '3/crash:1,write,cut:3,start:1',
    '3/wipe:2,lag:1,force:1,busy,off:3,lag:1',
    '3/clone:2:1,force:2,busy',
    '3/lag:2,write,baddb:1,off:3',
    '3/lag:3,baddb:1,rollback:2',
    '5/remove:2,rollback:5,force:2',
  ])
    it(`keeps its promises in the rare story ${story}`, async () => {
      for (let seed = 1; seed <= 24; seed++) {
        const { title, trail, violation } = await simulate(seed, parseStory(story));
        assert.equal(violation, null, [title, ...trail, violation?.message].join('\n'));
      }
    });

  for (const fault of FAULTS)
    it(`notices if ${fault.title}`, async () => {
      const faulty = await plant(fault);
      let seed = 1;
      const story = () => (fault.inPods ? drawPodStory(seed) : undefined);
      while (seed <= SEEDS_FOR_A_FAULT && (await faulty(seed, story())).violation?.promise !== fault.breaks) seed++;
      assert.ok(seed <= SEEDS_FOR_A_FAULT, `no seed breaks ${fault.breaks}`);
      assert.equal((await simulate(seed, story())).violation, null);
    });
});
