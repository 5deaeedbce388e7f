import { type ChildProcess, fork } from 'node:child_process';
import { type Bundle, bundleWithBugs } from '../helpers/planted-bugs.ts';
import type { CampaignPart } from './campaign-part.ts';
import { mergeReports, type CampaignReport } from './campaign.ts';

/** Runs make much short-lived garbage, and every core has a worker already. */
const NODE_FLAGS = ['--min-semi-space-size=32', '--max-semi-space-size=32', '--single-threaded-gc'];
const SLICE_SEEDS = 100;

/** A process that runs seeds, with these bugs planted in its engine. */
export class SimWorker {
  private readonly child: ChildProcess;

  private constructor(
    private readonly bundle: Bundle,
    flags: readonly string[],
  ) {
    this.child = fork(bundle.file, { execArgv: [...NODE_FLAGS, ...flags] });
  }

  /** For a single seed, V8's optimising compiler costs more than it gains. */
  static async start(bugs: readonly string[], use: 'one-seed' | 'many-seeds' = 'many-seeds'): Promise<SimWorker> {
    return new SimWorker(await bundleWithBugs(['test/sim/worker.ts'], bugs), use === 'one-seed' ? ['--no-opt'] : []);
  }

  run(from: number, seeds: number): Promise<CampaignReport> {
    return new Promise((resolve, reject) => {
      const ended = (code: number | null, signal: string | null): void =>
        reject(new Error(`the worker for seeds from ${from} ended with ${code ?? signal}`));
      this.child.once('exit', ended).once('message', (report) => {
        this.child.off('exit', ended);
        resolve(report as CampaignReport);
      });
      this.child.send({ from, seeds });
    });
  }

  end(): void {
    this.child.kill('SIGKILL');
    this.bundle[Symbol.dispose]();
  }
}

/** Where the reports of slices are kept, so that a campaign that was stopped goes on. */
export interface Slices {
  find(from: number, seeds: number): CampaignReport | undefined;
  keep(from: number, report: CampaignReport): void;
}

/** Runs a campaign slice by slice, in `jobs` processes. */
export async function runInWorkers(part: CampaignPart, jobs: number, slices?: Slices): Promise<CampaignReport> {
  const end = part.from + part.seeds;
  const size = Math.min(SLICE_SEEDS, Math.ceil(part.seeds / jobs));
  const reports: CampaignReport[] = [];
  let next = part.from;
  const work = async (worker: SimWorker): Promise<void> => {
    while (next < end) {
      const [from, seeds] = [next, Math.min(size, end - next)];
      next += seeds;
      const kept = slices?.find(from, seeds);
      const report = kept ?? (await worker.run(from, seeds));
      if (kept === undefined) slices?.keep(from, report);
      reports.push(report);
    }
  };
  const workers = await Promise.all(Array.from({ length: jobs }, () => SimWorker.start(part.bugs)));
  await Promise.all(workers.map(work)).finally(() => workers.forEach((worker) => worker.end()));
  return mergeReports(reports);
}
