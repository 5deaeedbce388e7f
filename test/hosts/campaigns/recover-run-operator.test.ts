import assert from 'node:assert/strict';
import { stripVTControlCharacters } from 'node:util';
import { type Bed, type Running, useBed, waitFor } from '../bed/bed.ts';
import { assertFullStrength, previewAndExecute, writeKeys } from '../run-helpers.ts';

/** `recover run` without flags, on a terminal of the laptop. */
class Dialogue {
  private readonly running: Running;

  constructor(bed: Bed) {
    const line = 'stty cols 100 rows 50; exec raft-inspector recover run';
    this.running = bed.spawnOnLaptop(['script', '-qec', line, '/dev/null'], { input: null, env: { TERM: 'xterm' } });
  }

  get screen(): string {
    return stripVTControlCharacters(this.running.stdout);
  }

  async see(pattern: RegExp): Promise<string[]> {
    await waitFor(String(pattern), () => this.running.hasEnded || pattern.test(this.screen), 300_000);
    return pattern.exec(this.screen) ?? assert.fail(`no ${pattern} in:\n${this.screen}`);
  }

  async answer(question: RegExp, keys: string): Promise<void> {
    await this.see(question);
    this.running.child.stdin.write(keys);
  }

  /** Returns the cluster id of the preview. */
  async reachPreview(): Promise<string> {
    await this.answer(/Hosts:/, 'etcd-1, etcd-2 etcd-3\r');
    await this.answer(/Command that stops it/, 'etcd-service stop\r');
    await this.answer(/Command that starts it/, 'etcd-service start\r');
    const [, id = ''] = await this.see(/Cluster id: (\w+)\s/);
    return id;
  }

  async assertExit(code: number): Promise<void> {
    assert.equal((await this.running.ended).code, code, this.screen);
  }
}

describe('recover run, guided on a terminal', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd', supervisor: 'scripts', electionMs: 500 });
  let keys: Record<string, string>;
  before(async () => {
    keys = await writeKeys(bed(), 'before', 3);
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
  });

  for (const [what, typed] of Object.entries({ 'an empty answer': '\r', 'Ctrl-C': '\x03' }))
    it(`ends at ${what}`, async () => {
      const dialogue = new Dialogue(bed());
      await dialogue.answer(/Hosts:/, typed);
      await dialogue.assertExit(5);
      assert.match(dialogue.screen, /nothing was changed/);
    });

  it('leaves the survivor running if the cluster id is not typed', async () => {
    const pid = await bed().root(3, 'pgrep -x etcd');
    const dialogue = new Dialogue(bed());
    await dialogue.reachPreview();
    await dialogue.answer(/Type the cluster id/, 'yes\r');
    await dialogue.assertExit(5);
    assert.equal(await bed().root(3, 'pgrep -x etcd'), pid);
  });

  it('asks for hosts and service commands, recovers, and saves a profile that works', async () => {
    const dialogue = new Dialogue(bed());
    await dialogue.answer(/Type the cluster id/, `${await dialogue.reachPreview()}\r`);
    await dialogue.answer(/as a profile/, 'staging\r');
    await dialogue.assertExit(0);
    await bed().waitHealthy();
    for (const n of bed().members) assert.deepEqual(await bed().readAll(n), keys);

    const [, next] = await dialogue.see(/Next time: ([^\r\n]+)/);
    await bed().stopService(1);
    const started = await bed().laptop(`${next} --execute`);
    assert.equal(started.code, 0, started.stdout + started.stderr);
    await bed().waitHealthy();
  });
});

describe('recover run with a spare host under systemd', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd', spares: 1, electionMs: 500 });

  it('lets it take the place of one that is gone, and enables its unit', async () => {
    const [keys, hosts] = [await writeKeys(bed(), 'before', 3), [2, 3, 4]];
    await bed().powerOff(1);
    const result = await previewAndExecute(bed(), 'replace', [], hosts);
    await assertFullStrength(bed(), result, keys, hosts);
    assert.match(result.data.events.find(({ step }) => step === 'join')?.detail ?? '', /etcd\.service was enabled/);
    // etcd may hang in a graceful stop while it has unsent data for a host that lost its power.
    await Promise.all(hosts.map((n) => bed().powerOff(n)));
    await Promise.all(hosts.map((n) => bed().powerOn(n)));
    await bed().waitHealthy(hosts);
    assert.deepEqual(await bed().readAll(4), keys);
  });
});
