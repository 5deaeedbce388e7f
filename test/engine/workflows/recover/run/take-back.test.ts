// The proof that a failed start has accepted no write, on a real directory of Consul. Stand-ins only record the steps.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ServerEndedError } from '../../../../../src/engine/operations/restart/start-server.ts';
import { productNamed } from '../../../../../src/engine/products/index.ts';
import { installData } from '../../../../../src/engine/sites/data.ts';
import { dropUnappliedRebuilds } from '../../../../../src/engine/workflows/recover/run/earlier-run.ts';
import { RunCase } from '../../../../../src/engine/workflows/recover/run/run-case.ts';
import { takeBackStart } from '../../../../../src/engine/workflows/recover/run/take-back.ts';
import { listLeaves, zeroPages } from '../../../../helpers/bolt-damage.ts';
import { copyMember } from '../../../../helpers/corpus.ts';
import { dataOn } from '../../../../helpers/host-data.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../../helpers/linux-only.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

/** The last page of the log holds the entries from this one on, among them writes of clients. */
const LAST_PAGE = 1446;

describe('taking a failed start back', () => {
  onlyOnLinux(HOST_SCRIPTS);
  let root: string;
  let runCase: RunCase;
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-take-back-');
    (runCase = new RunCase(path.join(root, 'case'))).open();
    runCase.journal.note({ event: 'confirmed', runId: 'r', preview: {} } as any);
    const rebuild = { host: 'db-1', changeId: 'r-1' };
    runCase.journal.note({ event: 'rebuild', rebuild, isRehearsedByStart: false } as any);
    runCase.journal.note({ event: 'rebuilt' });
    runCase.journal.note({ event: 'starting' });
  });
  afterEach(() => {
    runCase.close();
    fs.rmSync(root, { recursive: true, force: true });
  });

  async function listSteps(lastRecovered: number, { isDamaged = false } = {}): Promise<string[]> {
    const [directory, built] = ['host', 'built'].map((name) => {
      fs.renameSync(copyMember('consul/quorum-loss-187', 'consul-2'), path.join(root, name));
      return path.join(root, name);
    });
    const data = dataOn(directory!);
    await installData(data, 'r-1', built!);
    const log = path.join(directory!, 'raft/raft.db');
    if (isDamaged) zeroPages(log, listLeaves(log, 'logs').at(-1)!.id);
    const taken: string[] = [];
    const take = async (step: string) => void taken.push(step);
    const steps = { journal: runCase.journal, runCase, options: { dataOnHosts: true }, stop: async () => {}, take };
    const source = { name: 'db-1', server: { host: data.host, data, product: productNamed('consul') } };
    const plan = { partlyRead: ['a snapshot'], outcome: { lastEntry: { index: lastRecovered } } };
    const ended = new ServerEndedError('it has ended', '');
    await takeBackStart(steps as any, source as any, { changeId: 'r-1', plan } as any, ended);
    return taken;
  }

  it('happens if the log has no later entry', async () => assert.deepEqual(await listSteps(9999), ['take-back']));

  it('does not happen if the log has later writes', async () => assert.deepEqual(await listSteps(LAST_PAGE - 1), []));

  it('does not happen if damage hides the end of the log', async () =>
    assert.deepEqual(await listSteps(LAST_PAGE - 1, { isDamaged: true }), []));

  it('does not drop a rebuild that has served after all, even if its disk is empty now', async () => {
    fs.mkdirSync(path.join(root, 'empty'));
    const survey: any = { hosts: [{ name: 'db-1', server: { data: dataOn(path.join(root, 'empty')) } }] };
    runCase.journal.note({ event: 'taking-back' });
    await dropUnappliedRebuilds(runCase, survey);
    assert.deepEqual([...runCase.dropped], ['r-1']);
    runCase.journal.note({ event: 'serving' } as any);
    await dropUnappliedRebuilds(runCase, survey);
    assert.deepEqual([...runCase.dropped], []);
  });
});
