// Changes that the last release has begun, and that were killed. The directories a to d stand for operators.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { LAST_RELEASE, releasedBuild } from '../../helpers/released-build.ts';
import { skipSaying } from '../../helpers/skip-without.ts';
import { LAPTOP, useBed, waitFor } from '../bed/bed.ts';
import { LENIENT } from '../drill-on-bed.ts';
import { operatorsOn } from '../operators.ts';
import { writeKeys } from '../run-helpers.ts';

const RELEASED = 'node /opt/released/bin/run.js';

describe('hosts: what release 0.5.0 has left unfinished', function () {
  this.timeout(600_000);
  let build: string;
  before(function () {
    const built = releasedBuild(LAST_RELEASE);
    if ('missing' in built) return skipSaying(this, built.missing);
    fs.chmodSync((build = path.resolve(built.bin, '../..')), 0o755);
  });
  const bed = useBed({
    product: 'etcd',
    electionMs: 500,
    customize: (disk, n) => void (n === LAPTOP && disk.share(build, '/opt/released')),
  });
  const { begin, type, onHosts } = operatorsOn(bed);

  /** Previews a command with the release, and kills its execution when its journal has this event. */
  async function killAt(who: string, words: string, journal: string, event: string): Promise<string> {
    const { next, said } = await type(who, onHosts(words, RELEASED));
    assert.match(next[0] ?? '', /^raft-inspector /, said);
    const line = next[0].includes('--execute') ? next[0] : `${next[0]} --execute`;
    const running = begin(who, line.replace('raft-inspector', RELEASED));
    const hasEvent = () =>
      fs.readFileSync(bed().laptopPath(`${who}/${journal}`), 'utf8').includes(`"event":"${event}"`);
    await waitFor(event, hasEvent, 120_000, 5);
    await running.killGroup();
    return line;
  }

  async function carryOut(who: string, line: string) {
    const preview = await type(who, line);
    const done = await type(who, preview.next.find((each) => each.includes('--execute')) ?? line);
    assert.deepEqual([done.code, done.data?.changed], [0, true], preview.said + done.said);
    return done.data;
  }

  // Its record has no generation, so any record of this version would count as that of a later change.
  it('is put right by the same command if it is a drill', async () => {
    const before = await bed().readAll(3);
    await bed().client([
      'sh',
      '-c',
      'mkdir c && printf %s "$1" >c/drill.yaml',
      'sh',
      `scenario: quorum-loss-3\n${LENIENT}`,
    ]);
    const line = await killAt('c', 'drill run drill.yaml', 'drills/history/hosts.run/journal.ndjson', 'recovering');
    // Without the confirmation, it ends before it begins a new drill.
    const { code, said } = await type('c', line.replace(/ --confirm \S+/, ''));
    assert.match(said, /The cluster is at full strength, and the keys of the earlier drill are removed/);
    assert.equal(code, 2, said);
    await bed().waitHealthy();
    assert.deepEqual(await bed().readAll(3), before);
  });

  it('is finished by a colleague if it is an upgrade', async () => {
    await writeKeys(bed(), 'before', 3);
    await killAt('a', 'upgrade plan --soak 0s --to 3.5.16 -o up.yaml', 'up.yaml.run/journal.ndjson', 'stopped');
    assert.equal((await carryOut('b', onHosts('upgrade run'))).state, 'done');
    await bed().waitHealthy();
  });

  it('is finished and undone by a colleague who names other addresses, if it is a recovery', async () => {
    const before = await bed().readAll(3);
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
    await killAt('a', 'recover run --skip-rehearsal', 'case-etcd-1/run.ndjson', 'serving');
    const addresses = bed().members.map((n) => bed().address(n));
    const { source, loss } = await carryOut('d', `raft-inspector recover run --host ${addresses.join()}`);
    assert.deepEqual([source, loss.verdict, await bed().readAll(1)], [addresses[2], 'possible', before]);
    await writeKeys(bed(), 'later', 3);
    assert.equal((await carryOut('a', 'raft-inspector recover undo')).state, 'undone');
    await carryOut('a', onHosts('recover run --skip-rehearsal'));
    assert.deepEqual(await bed().readAll(1), before);
  });
});
