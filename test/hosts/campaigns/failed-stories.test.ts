// Seeds of `npm run test:outages:hosts` that have failed. The stories in compound-outages.test.ts check single answers.
import assert from 'node:assert/strict';
import { skipWithout } from '../../helpers/skip-without.ts';
import { playChangeOnHosts } from '../../outages/real/changes/play.ts';
import { parseChangeStory } from '../../outages/real/changes/story.ts';
import { isPassed } from '../../outages/real/judge.ts';
import { playOnHosts } from '../../outages/real/play.ts';
import { drawStory, formatStory } from '../../outages/story.ts';
import { bedMissing } from '../bed/bed.ts';

const SEEDS = [['vault', 546]] as const;
const CHANGES = [
  // The only voter is sealed while the second node joins.
  ['vault', 'recover/start2/source-restart'],
  ['etcd', 'recover/start3/stale'],
  ['consul', 'move/start1/crash'],
  ['consul', 'remove/remove1/kill'],
  ['nomad', 'rebuild/start1/crash'],
  ['vault', 'move/start1/crash'],
  ['etcd', 'move/start1/power'],
  // The leader is replaced, and the new one has yet to miss the host that is off.
  ['vault', 'move/start1/power'],
  // Autopilot removes the failed voter before the change ends.
  ['consul', 'move/start1/power'],
] as const;

describe('stories that have failed on real servers', function () {
  this.timeout(900_000);
  for (const [product, seed] of SEEDS)
    it(`${product}, seed ${seed}: ${formatStory(drawStory(seed))}`, async function () {
      skipWithout(this, bedMissing({ product }));
      const { verdict, reason, trail } = await playOnHosts(product, drawStory(seed));
      assert.ok(isPassed(verdict), `${verdict}: ${reason} ${trail.join(' ')}`);
    });

  for (const [product, story] of CHANGES)
    it(`${product}, with an event during the change: ${story}`, async function () {
      skipWithout(this, bedMissing({ product }));
      const { verdict, reason, trail } = await playChangeOnHosts(product, parseChangeStory(story));
      assert.ok(isPassed(verdict), `${verdict}: ${reason} ${trail.join(' ')}`);
    });
});
