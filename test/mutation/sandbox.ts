// A temporary copy of the checkout that holds the mutants. The tool is built and the tests are bundled there once.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { inOwnNetwork } from '../helpers/without-network.ts';
import { TEST_SETTINGS } from './areas.ts';
import { plantMutants } from './instrument.ts';
import type { Step } from './plan.ts';
import type { Report } from './runner.ts';
import type { Mutant } from './sample.ts';
import { SWITCH_FILES } from './switch.ts';

const COPIED = 'bin deploy docs drills examples fixtures scripts src test package.json tsconfig.json'.split(' ');
/** CommonJS packages inside an ES module still ask for this. */
const REQUIRE = "import { createRequire as __make } from 'node:module'; const require = __make(import.meta.url);";
const RUNNER = 'test/mutation/runner.ts';

/** Tests find their data relative to their own file, so a bundled module keeps the path of its source. */
const keepPaths: Plugin = {
  name: 'keep-paths',
  setup(plugin) {
    plugin.onLoad({ filter: /\.ts$/ }, ({ path: file }) => {
      if (file.endsWith(RUNNER)) return undefined;
      const meta = { dirname: path.dirname(file), filename: file, url: pathToFileURL(file).href };
      const contents = fs
        .readFileSync(file, 'utf8')
        .replace(/\bimport\.meta\.(dirname|filename|url)\b/g, (_, name: 'url') => JSON.stringify(meta[name]));
      return { contents, loader: 'ts' };
    });
  },
};

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

export class Sandbox {
  readonly root = fs.realpathSync(temporaryDirectory('raft-inspector-mutants-'));
  private runningPid: number | undefined;

  async fill(checkout: string, mutants: readonly Mutant[], tests: readonly string[]): Promise<void> {
    for (const name of COPIED) fs.cpSync(path.join(checkout, name), this.pathTo(name), { recursive: true });
    fs.symlinkSync(path.join(checkout, 'node_modules'), this.pathTo('node_modules'));
    for (const file of new Set(mutants.map((mutant) => mutant.file))) {
      const own = mutants.filter((mutant) => mutant.file === file);
      await plantMutants(this.root, file, own);
    }
    this.setSwitch('');
    execFileSync(process.execPath, ['scripts/build.mjs'], { cwd: this.root, stdio: 'pipe' });
    await build({
      absWorkingDir: this.root,
      entryPoints: [RUNNER, ...tests],
      outbase: '.',
      outdir: 'bundles',
      bundle: true,
      splitting: true,
      format: 'esm',
      platform: 'node',
      target: 'node20.19',
      external: ['@node-rs/crc32', 'esbuild', 'lmdb', 'mocha', 'ts-node', 'tsconfig-paths', 'tsx', 'typescript'],
      banner: {
        js: REQUIRE,
      },
      plugins: [keepPaths],
      logLevel: 'error',
    });
  }

  /**
   * Runs tests in a new process. It has no network, because a mutant could dial an address that stands in a fixture.
   * A process that leaves no report has crashed or run out of time.
   */
  async run(steps: readonly Step[], mutant: string, timeoutMs: number): Promise<Report | 'crash' | 'timeout'> {
    this.setSwitch(mutant);
    const scratch = temporaryDirectory('t', this.root);
    const [stepsFile, reportFile] = [path.join(scratch, 'steps.json'), path.join(scratch, 'report.json')];
    fs.writeFileSync(stepsFile, JSON.stringify(steps));
    const words = ['--max-old-space-size=1024', `bundles/${RUNNER.replace(/\.ts$/, '.js')}`, stepsFile, reportFile];
    const inherited = Object.entries(process.env).filter(([name]) => !/^(RAFT_INSPECTOR|UPDATE|NODE)_/.test(name));
    const child = spawn(...inOwnNetwork(process.execPath, words), {
      cwd: this.root,
      env: { ...Object.fromEntries(inherited), ...TEST_SETTINGS, TMPDIR: scratch },
      stdio: 'ignore',
      detached: true,
    });
    this.runningPid = child.pid;
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      this.stop();
    }, timeoutMs);
    try {
      await once(child, 'exit');
      if (fs.existsSync(reportFile)) return JSON.parse(fs.readFileSync(reportFile, 'utf8')) as Report;
      return isLate ? 'timeout' : 'crash';
    } finally {
      clearTimeout(timer);
      this.stop();
      fs.rmSync(scratch, { recursive: true, force: true, maxRetries: 3 });
    }
  }

  pathTo(name: string): string {
    return path.join(this.root, name);
  }

  remove(): void {
    this.stop();
    fs.rmSync(this.root, { recursive: true, force: true, maxRetries: 3 });
  }

  private setSwitch(mutant: string): void {
    for (const file of Object.values(SWITCH_FILES))
      fs.writeFileSync(this.pathTo(file), file === SWITCH_FILES.mutant ? mutant : '');
  }

  /** Ends the tests, and the processes that they have started. */
  private stop(): void {
    if (this.runningPid !== undefined) killGroup(this.runningPid);
    this.runningPid = undefined;
  }
}
