// For tests that tell a story and then check single answers.
import assert from 'node:assert/strict';
import { ensureBuilt } from '../../helpers/cli.ts';
import { useBed } from '../../hosts/bed/bed.ts';
import { parseStory } from '../story.ts';
import { breakByStory, playEvent } from './events.ts';
import { observeUntil, renderObservation } from './observe.ts';
import { makeStage, type Stage } from './stage.ts';
import { type Answer, typeLine } from './terminal.ts';

/** Declares a test with a bed of its own, which the story has broken. */
export function itAfter(
  options: Parameters<typeof useBed>[0],
  story: string,
  title: string,
  test: (stage: Stage) => Promise<void>,
): void {
  describe(`${String(options.product)} after ${story}`, function () {
    this.timeout(600_000);
    before(ensureBuilt);
    const bed = useBed(options);
    it(title, async () => {
      const stage = makeStage(bed());
      await breakByStory(stage, parseStory(story));
      await test(stage);
    });
  });
}

export async function playEvents(stage: Stage, events: string): Promise<void> {
  for (const event of parseStory(`0/${events}`).events) await playEvent(stage, event);
}

/** Types the command that a preview has printed, and expects it to succeed. */
export async function execute(stage: Stage, preview: Answer): Promise<Answer> {
  assert.equal(preview.code, 0, preview.said);
  const answer = await typeLine(stage, preview.next[0]!);
  assert.equal(answer.code, 0, answer.said);
  return answer;
}

/** Returns the acknowledged keys that the cluster lacks, once all hosts serve the same ones. */
export async function listMissingKeys(stage: Stage): Promise<string[]> {
  const seen = await observeUntil(stage, 30_000, ({ isWhole }) => isWhole);
  assert.ok(seen.isWhole, renderObservation(seen));
  return stage.ledger.acknowledged.filter((key) => !seen.hosts[0]!.keys.includes(key));
}

/** Checks that the printed command lists the keys that a run has given up. Returns their place. */
export async function checkGivenUp(stage: Stage, done: Answer): Promise<string> {
  const missing = await listMissingKeys(stage);
  const givenUp = done
    .data!.givenUp!.filter(({ entries }) => entries !== null)
    .toSorted((a, b) => b.entries!.to - a.entries!.to);
  assert.ok(missing.length > 0 && givenUp[0]?.isKept, done.said);
  const { listCommand, place } = givenUp[0];
  assert.ok(done.data!.loss!.lines.includes(listCommand!), done.said);
  const { said } = await typeLine(stage, listCommand!);
  assert.deepEqual(
    missing.filter((key) => !said.includes(key)),
    [],
    said,
  );
  return place;
}
