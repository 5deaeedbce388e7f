// `npm run test:charts -- <chart> [journey]…`: installs a published chart, and follows the tool through its journeys.
//
// It types only what the screens and the guide print, and writes its transcript to build/charts. The charts are not
// part of the project. RAFT_INSPECTOR_CHARTS names a directory that has them unpacked, with archives of `docker save`
// for the images that the bed lacks. The tool's own image is built into raft-inspector.tar there; delete that file
// after a change.
import fs from 'node:fs';
import path from 'node:path';
import { buildToolImage } from '../../containers/bed/tool-image.ts';
import { ROOT } from '../../helpers/cli.ts';
import { type KubernetesBed, startKubernetes } from '../bed/bed.ts';
import { type Age, type Chart, chartsDirectory, Release } from './chart.ts';
import { CHARTS } from './index.ts';
import { type Journey, JOURNEYS } from './journeys.ts';
import { User } from './user.ts';

/** Loads each archive of images that this cluster does not have yet. */
async function importImages(bed: KubernetesBed): Promise<void> {
  for (const name of fs.readdirSync(chartsDirectory()).filter((each) => each.endsWith('.tar'))) {
    const archive = path.join(chartsDirectory(), name);
    const mark = path.join(bed.directory, `imported-${name}-${fs.statSync(archive).mtimeMs}`);
    if (!fs.existsSync(mark)) await bed.importImages(archive);
    fs.writeFileSync(mark, '');
  }
}

async function install(release: Release, age: Age): Promise<void> {
  await release.installChart(age);
  await release.explained(async () => release.product.initialize?.(release));
  await release.waitHealthy({ withinMs: 300_000 });
}

/** The cell of the table. A journey is harmful if it ends with three voters that lack keys. */
async function judge(journey: Journey, user: User): Promise<{ cell: string; isWhole: boolean }> {
  user.commands = 0;
  user.unprinted = [];
  user.note(`\n===== ${journey.title}\n`);
  await user.release.write(10);
  await user.release.waitHealthy();
  try {
    await journey.travel(user);
    await user.release.waitHealthy({ unseal: false });
    const how = user.unprinted.length === 0 ? 'printed' : `manual (${user.unprinted.join('; ')})`;
    return { cell: `${how}, ${user.commands}`, isWhole: true };
  } catch (error) {
    const { message } = error as Error;
    user.note(message);
    const verdict = /has \d+ keys instead of/.test(message) ? 'HARMFUL' : 'FAILED';
    return { cell: `${verdict}: ${message.split('\n', 1)[0]}`, isWhole: false };
  }
}

async function travel(bed: KubernetesBed, name: string, chart: Chart, chosen: readonly string[]): Promise<void> {
  const transcript = path.join(ROOT, 'build/charts', `${name}.txt`);
  fs.mkdirSync(path.dirname(transcript), { recursive: true });
  fs.writeFileSync(transcript, '');
  const namespace = `${name}-${crypto.randomUUID().slice(0, 4)}`;
  const removeCompanion = await chart.startCompanion?.(bed, namespace);
  const user = new User(Release.prepare(bed, chart, namespace), transcript);
  const removeAll = () => Promise.all([user.release.remove(), removeCompanion?.()]);
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.once(signal, () => void removeAll().finally(() => process.exit(1)));
  const totals = { passed: 0, failed: 0 };
  let isInstalled = false;
  try {
    for (const [id, journey] of Object.entries<Journey>(JOURNEYS)) {
      if ((chosen.length > 0 && !chosen.includes(id)) || journey.appliesTo?.(chart) === false) continue;
      if (!isInstalled) await install(user.release, id === 'upgrade' ? 'older' : 'newer');
      const startedAt = Date.now();
      const { cell, isWhole } = await judge(journey, user);
      console.log(`${name} | ${journey.title} | ${cell} | ${Math.round((Date.now() - startedAt) / 1000)} s`);
      totals[isWhole ? 'passed' : 'failed']++;
      isInstalled = isWhole;
      if (isWhole) continue;
      await user.release.remove();
      user.release = Release.prepare(bed, chart, namespace);
    }
  } finally {
    await removeAll();
  }
  console.log(`The transcript is ${transcript}.\n${totals.passed} passed, ${totals.failed} failed`);
  process.exitCode = totals.failed === 0 ? 0 : 1;
}

const [name = '', ...chosen] = process.argv.slice(2);
const chart = CHARTS[name];
if (chart === undefined || chosen.some((id) => !Object.hasOwn(JOURNEYS, id))) {
  console.error(`Usage: npm run test:charts -- ${Object.keys(CHARTS).join('|')} [${Object.keys(JOURNEYS).join('|')}]…`);
  process.exit(2);
}
const toolImage = path.join(chartsDirectory(), 'raft-inspector.tar');
const needsToolImage = chosen.length === 0 || chosen.some((id) => id === 'scheduled' || id === 'continuous');
if (needsToolImage && !fs.existsSync(toolImage)) await buildToolImage(toolImage);
const bed = await startKubernetes();
try {
  await importImages(bed);
  await travel(bed, name, chart, chosen);
} finally {
  await bed.stop();
}
