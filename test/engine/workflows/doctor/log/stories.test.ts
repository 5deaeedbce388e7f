// The logs that test/live/logs has recorded, in the forms and orders in which people paste them.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { ROOT } from '../../../../helpers/cli.ts';
import { explainText, findWrongAnswers, linesAt, type Story, withPodNames } from '../../../../helpers/log-stories.ts';

const FIXTURES = path.join(ROOT, 'fixtures/logs');
const TIME = /\d{4}[-/](\d\d)[-/](\d\d)[T ](\d\d:\d\d:\d\d)(?:\.(\d+))?/;

interface Timed {
  readonly line: string;
  /** Sorts as text. A line without a time has that of the line before it. */
  readonly time: string;
}

function withTimes(lines: readonly string[]): Timed[] {
  let time = '';
  const own = lines.map((line) => {
    const [all, month, day, clock, fraction = ''] = TIME.exec(line.slice(0, 80)) ?? [];
    const next = all === undefined ? time : `${month} ${day} ${clock}.${fraction.padEnd(6, '0')}`;
    time = next > time ? next : time;
    return { line, time };
  });
  const first = own.find((each) => each.time !== '')?.time ?? '';
  return own.map((each) => ({ ...each, time: each.time || first }));
}

const byTime = (members: readonly Timed[][]): string[] =>
  members
    .flat()
    .sort((a, b) => Number(a.time > b.time) - Number(a.time < b.time))
    .map(({ line }) => line);

function asJournal(members: readonly string[][]): string[] {
  const month = (time: string): string =>
    'JanFebMarAprMayJunJulAugSepOctNovDec'.slice(3 * Number(time.slice(0, 2)) - 3).slice(0, 3);
  const prefixed = members.map((lines, at) =>
    withTimes(lines).map(({ line, time }) => ({
      time,
      line: `${month(time)} ${time.slice(3, 14)} host-${at} server[7]: ${line}`,
    })),
  );
  return byTime(prefixed);
}

/** Each member's lines stay in their order, and the members take turns at random. */
function interleave(members: readonly string[][], seed: number): string[] {
  const left = members.map((lines) => lines.toReversed());
  const all: string[] = [];
  for (let state = seed; left.some((lines) => lines.length > 0); state = (state * 48_271) % 2_147_483_647)
    all.push(...(left[state % left.length]?.splice(-1) ?? []));
  return all;
}

const fold = (width: number) => (line: string) => line.match(new RegExp(`.{1,${width}}`, 'g')) ?? [''];
const foldAtSpaces = (width: number) => (line: string) =>
  (line.match(new RegExp(`.{1,${width}}$|.{1,${width - 1}} |.{${width}}`, 'g')) ?? ['']).map((piece) =>
    piece.trimEnd(),
  );

const PASTED: Record<string, (line: string) => string[]> = {
  'wrapped at 80': fold(80),
  'wrapped at 120': fold(120),
  'wrapped between words at 80': foldAtSpaces(80),
  'wrapped between words at 120': foldAtSpaces(120),
  'with no-break spaces': (line) => [line.replaceAll(' ', '\u00a0')],
};

const UNNAMED_MERGE = 'merged by time, without names';
const ORDERS: Record<string, (members: string[][]) => string[]> = {
  'the last member first': (members) => withPodNames(members).toReversed().flat(),
  'the last member first, without names': (members) => members.toReversed().flat(),
  'taking turns': (members) => interleave(withPodNames(members), 7),
  [UNNAMED_MERGE]: (members) => byTime(members.map(withTimes)),
  'a journal of all hosts': asJournal,
  'journalctl -r': (members) => asJournal(members).toReversed(),
  'the newest line first': (members) => withPodNames(members).flat().toReversed(),
  'journalctl -r, wrapped at 80': (members) => asJournal(members).toReversed().flatMap(fold(80)),
};

const readStory = (name: string): Story =>
  JSON.parse(zlib.gunzipSync(fs.readFileSync(path.join(FIXTURES, 'stories', `${name}.json.gz`))).toString());

const causeOf = async (lines: readonly string[]) => (await explainText(lines.join('\n'))).diagnosis?.cause;

describe('doctor --log on recorded logs of real clusters', () => {
  for (const file of fs.readdirSync(path.join(FIXTURES, 'stories'))) {
    const name = path.basename(file, '.json.gz');

    it(`finds a fault of ${name} during each outage, and none before or after it`, async () => {
      assert.deepEqual(await findWrongAnswers(readStory(name)), []);
    });

    it(`gives the same answers about ${name} in any order and form`, async () => {
      const story = readStory(name);
      const wrong: string[] = [];
      for (const moment of story.moments) {
        const members = linesAt(story, moment);
        const witness = members[moment.fault?.witness ?? 0]!;
        const inputs = [
          ...Object.entries(ORDERS).map(([form, order]) => [form, order(members)] as const),
          ...Object.entries(PASTED).map(([form, paste]) => [form, witness.flatMap(paste)] as const),
          ['one member, the newest line first', witness.toReversed()] as const,
        ];
        for (const [form, lines] of inputs) {
          // Nothing tells whether the server that is unsealed afterwards is the same one.
          if (form === UNNAMED_MERGE && moment.fault?.cause === 'sealed') continue;
          const cause = await causeOf(lines);
          if (cause !== moment.fault?.cause) wrong.push(`${moment.name}; ${form}: ${cause}`);
        }
      }
      assert.deepEqual(wrong, []);
    });
  }

  it('keeps the banner at the end of a log of OpenBao with that member, wherever its log stands', async () => {
    const story = readStory('openbao');
    const moment = story.moments.find(({ name }) => name === 'restarted and left sealed')!;
    const members = linesAt(story, moment);
    // This record races with the banner. If it comes first, no time follows the banner.
    const sealed = members
      .splice(moment.fault!.witness, 1)[0]!
      .filter((line) => !line.includes('retry join initiated'));
    assert.equal(sealed.at(-1), '==> OpenBao server started!');
    for (const place of [0, 1, 2])
      assert.equal(await causeOf(members.toSpliced(place, 0, sealed).flat()), 'sealed', `as log ${place + 1}`);
  });

  for (const [form, paste] of Object.entries(PASTED))
    it(`recognises each recorded error ${form}`, async () => {
      const files = fs.readdirSync(FIXTURES).filter((file) => file.endsWith('.txt'));
      for (const line of files.flatMap((file) =>
        fs.readFileSync(path.join(FIXTURES, file), 'utf8').trimEnd().split('\n'),
      ))
        assert.equal(await causeOf(paste(line)), (await causeOf([line])) ?? assert.fail(line), line);
    });
});
