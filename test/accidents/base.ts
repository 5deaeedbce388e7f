import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { pause } from '../helpers/pause.ts';
import { temporaryDirectoryBeside } from '../helpers/temporary-directory.ts';
import { Cluster } from './cluster.ts';
import { filesIn, usedBytes } from './damage.ts';
import { WRITES } from './history.ts';
import { type Layout, membersOf, nameOf, type ProductName, type Secrets } from './subject.ts';
import { SUBJECTS } from './subjects.ts';

/** Increase this when the writes or the servers' settings change, so that cached data is not used. */
const RECIPE = 1;
/** The earlier copy is taken after this many writes. */
export const EARLY = 26;
const SNAPSHOTS_AFTER = [20, 42];
/** The third member of three is killed after this many writes, so it lacks the last ones. */
const THIRD_UNTIL = 50;
const SPARE_BYTES = 64 * 1024;
const LIMIT_MS = 170_000;

/** The undamaged data of one cluster. `directory` has `now` and `early`, each with a directory for every member. */
export interface Base {
  readonly directory: string;
  readonly binary: string;
  readonly secrets: Secrets;
  /** For each write, an index that is not below that of its entry. */
  readonly indexes: readonly number[];
}

/** Returns the base from the cache, after real servers have written it if it is not there. */
export async function loadBase(cache: string, product: ProductName, layout: Layout): Promise<Base> {
  const found = SUBJECTS[product].program(layout);
  if ('missing' in found) throw new Error(found.missing);
  const directory = path.join(cache, `${product}-${layout}-${RECIPE}-${fs.statSync(found.binary).size}`);
  const facts = path.join(directory, 'facts.json');
  if (!fs.existsSync(facts)) {
    fs.mkdirSync(cache, { recursive: true });
    const aside = temporaryDirectoryBeside(directory);
    try {
      const made = await writeBase(aside, product, layout, found.binary);
      fs.writeFileSync(path.join(aside, 'facts.json'), JSON.stringify(made));
      if (!fs.existsSync(facts)) fs.renameSync(aside, directory);
    } finally {
      fs.rmSync(aside, { recursive: true, force: true });
    }
  }
  const { secrets, indexes } = JSON.parse(fs.readFileSync(facts, 'utf8')) as Base;
  return { directory, binary: found.binary, secrets, indexes };
}

async function writeBase(
  root: string,
  product: ProductName,
  layout: Layout,
  binary: string,
): Promise<Pick<Base, 'secrets' | 'indexes'>> {
  const subject = SUBJECTS[product];
  const [secrets, indexes]: [Secrets, number[]] = [{}, []];
  const cluster = new Cluster(subject, binary, secrets);
  const members = membersOf(layout).map((at) => ({ at, layout, directory: path.join(root, 'now', nameOf(at)) }));
  let running = membersOf(layout);

  /** Waits until every running member has applied all writes, and has had the time to store its state. */
  async function settle(): Promise<void> {
    const probe = crypto.randomUUID();
    await repeat(async () => {
      for (const at of running) await subject.open?.(at, secrets);
      await subject.write(0, 'probe', probe, secrets);
      for (const at of running)
        if ((await subject.read(at, ['probe'], secrets)).get('probe') !== probe) throw new Error('it lags');
    });
  }

  async function write(from: number, to: number): Promise<void> {
    await settle();
    for (const { key, value } of WRITES.slice(from, to)) {
      await repeat(() => subject.write(0, key, value, secrets));
      indexes.push(await repeat(() => subject.lastIndex(0, secrets)));
      if (layout === 'young' || !SNAPSHOTS_AFTER.includes(indexes.length)) continue;
      for (const at of running) await repeat(async () => subject.snapshot?.(at));
    }
    await settle();
    // etcd stores its state every 100 ms, and Vault looks every one or two seconds whether a snapshot is due.
    await pause(product === 'vault' && layout !== 'young' ? 2200 : 500);
  }

  async function stop(): Promise<void> {
    await cluster.kill();
    for (const name of filesIn(path.join(root, 'now')).filter((file) => subject.preallocated?.test(file))) {
      const file = path.join(root, 'now', name);
      const kept = (Math.ceil(usedBytes(fs.readFileSync(file)) / SPARE_BYTES) + 1) * SPARE_BYTES;
      if (kept < fs.statSync(file).size) fs.truncateSync(file, kept);
    }
  }

  try {
    for (const member of members) {
      fs.mkdirSync(member.directory, { recursive: true, mode: 0o700 });
      subject.create?.(member);
      cluster.start(member);
    }
    await repeat(async () => subject.initialize?.(layout, secrets));
    await write(0, EARLY);
    await stop();
    fs.cpSync(path.join(root, 'now'), path.join(root, 'early'), { recursive: true });
    for (const member of members) cluster.start(member);
    if (layout === 'trio') {
      await write(EARLY, THIRD_UNTIL);
      await cluster.kill([2]);
      running = [0, 1];
    }
    await write(indexes.length, WRITES.length);
    await stop();
    return { secrets, indexes };
  } finally {
    await cluster.kill();
  }
}

async function repeat<T>(attempt: () => Promise<T>): Promise<T> {
  for (const deadline = performance.now() + LIMIT_MS; ; await pause(200)) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
  }
}
