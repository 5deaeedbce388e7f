// npm test: builds what the command line tests run, then runs the quick tests under mocha. `--all` adds the slow suites: real servers, crashes,
// practice clusters, long simulations; `--slow` runs those alone; `--hosts` runs the tests on the bed of hosts, and is the only scope with their
// campaigns; `--times` shows the time of every file. Other arguments go to mocha (files, --grep ...).
// In CI (CI=true) a file that fails is run once more, alone: what fails beside other work only is named, and passes.
// The last line is `N passed, N failed`, with `, N skipped` where tests were skipped.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

const root = path.resolve(import.meta.dirname, '..');
const OWN = ['--all', '--slow', '--hosts', '--times'];
const has = (flag) => process.argv.includes(flag);
const given = process.argv.slice(2).filter((argument) => !OWN.includes(argument));
const options = given.filter((argument) => !argument.endsWith('.test.ts'));
const scope = ['all', 'slow', 'hosts'].find((name) => has(`--${name}`)) ?? 'quick';
/** With more failing files than this something is broken, and a second look says nothing new. */
const SECOND_LOOK_FILES = 8;

/** Real servers, crash suites, installs, practice clusters under load, long simulations. */
const SLOW = [
  /^test\/(accidents|live|crash|install|hosts|scenarios)\//,
  /\/long\//,
  /^test\/engine\/(workflows\/rehearsal\/(circumstances|rehearse-etcd|start-consul)|live\/servers\/)/,
  /^test\/(commands\/recover-verify|lab\/(drills|lab-commands))\.test\.ts$/,
];
const isSlow = (file) => SLOW.some((pattern) => pattern.test(file));
/** Runs a part of its cases in a quick run, and all of them in a slow one. */
const isSampled = (file) => fs.readFileSync(path.join(root, file), 'utf8').includes('/helpers/scope.ts');
// The simulator forbids clocks and timers to its whole process while it runs. What tests of real servers leave behind in a worker must not meet
// it, so its tests are a run of their own.
const isSimulated = (file) => file.startsWith('test/sim/');

/** Files that take minutes. They start first, so that no worker is still busy with one when the others are done. */
const LONGEST = [
  /^test\/accidents\//,
  /^test\/golden\/screens\./,
  /^test\/scenarios\//,
  /^test\/hosts\/(recover-products|recover-run)\./,
  /\/long\/(campaign|drills)\./,
  /^test\/crash\/(apply|corpus)-killed\./,
  /^test\/live\/(healthy-disks|rolling-restart|runbooks)/,
];
const isLongest = (file) => LONGEST.some((pattern) => pattern.test(file));

function isInScope(file) {
  if (scope === 'hosts') return file.startsWith('test/hosts/');
  if (file.startsWith('test/hosts/campaigns/')) return false;
  return scope === 'all' || isSlow(file) === (scope === 'slow') || (scope === 'slow' && isSampled(file));
}

/** Files at a time. Tests of real servers mostly wait, so more of them than there are cores. */
const jobsFor = (files) => (files.some((file) => isSlow(file) && !isSimulated(file)) ? 4 : 2);

/** The files of each mocha run. They are named here and not in .mocharc.json: mocha adds those of its configuration to those it is given. */
function groups() {
  if (given.length > options.length) return [given.filter((argument) => !options.includes(argument))];
  const files = fs
    .readdirSync(path.join(root, 'test'), { recursive: true })
    .map((name) => `test/${name.replaceAll(path.sep, '/')}`)
    .filter((name) => name.endsWith('.test.ts') && isInScope(name))
    .sort()
    .sort((a, b) => isLongest(b) - isLongest(a));
  const groupOf = (file) => (isSimulated(file) ? 2 : isSlow(file) || (scope !== 'quick' && isSampled(file)) ? 1 : 0);
  return [0, 1, 2].map((group) => files.filter((file) => groupOf(file) === group)).filter((group) => group.length > 0);
}

function run(script, args, env = {}) {
  const done = spawnSync(process.execPath, [script, ...args], {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, ...env },
  });
  return done.status ?? 1;
}

/** Runs mocha once: its exit code, and what became of each file. Without any file it ended before it could report. */
function mocha(files, jobs = jobsFor(files)) {
  console.log(
    `\n${files.length} test file${files.length === 1 ? '' : 's'}, ${jobs} at a time; each is shown when it is done.`,
  );
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-totals-'));
  const report = path.join(directory, 'totals.json');
  try {
    const code = run(
      'node_modules/mocha/bin/mocha.js',
      ['--parallel', '--jobs', String(jobs), '--reporter', './scripts/mocha-summary.cjs', ...options, ...files],
      {
        // No test leaves this machine, and with it each of thousands of processes takes 60 ms longer to start.
        NODE_EXTRA_CA_CERTS: undefined,
        AWS_EC2_METADATA_DISABLED: 'true',
        RAFT_INSPECTOR_PORT_CLAIMS: directory,
        RAFT_INSPECTOR_TEST_TOTALS: report,
        RAFT_INSPECTOR_QUICK: scope === 'quick' && given.length === 0 ? '1' : '',
      },
    );
    return { code, files: fs.existsSync(report) ? JSON.parse(fs.readFileSync(report, 'utf8')) : {} };
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

/** A run, and in CI a second look at the files that failed in it. */
function judged(files) {
  const first = mocha(files);
  const failed = Object.keys(first.files).filter((file) => first.files[file].failed > 0);
  if (!process.env.CI || failed.length === 0 || failed.length > SECOND_LOOK_FILES || failed.includes('')) return first;
  const names = failed.map((file) => path.relative(root, file));
  console.log(`\nFailed, and run again alone: ${names.join(', ')}`);
  const second = mocha(names, 1);
  for (const file of failed)
    if (second.files[file]?.failed === 0)
      console.log(`Passed alone, failed beside others: ${path.relative(root, file)}`);
  return { code: second.code, files: { ...first.files, ...second.files } };
}

const isBuilt = run('scripts/build.mjs', []) === 0;
const results = isBuilt ? groups().map(judged) : [];
const files = results.flatMap((result) => Object.entries(result.files));
const sum = (name) => files.reduce((total, [, counts]) => total + counts[name], 0);
const [passed, failed, skipped] = ['passed', 'failed', 'skipped'].map(sum);
const hasReports = isBuilt && results.every((result) => Object.keys(result.files).length > 0);
if (!isBuilt) console.error('The build failed: no test was run.');
else if (!hasReports) console.error('The test run ended without a report.');
for (const [file, { ms }] of files.sort(([, a], [, b]) => b.ms - a.ms).slice(0, has('--times') ? undefined : 5))
  console.log(`${(ms / 1000).toFixed(1).padStart(7)} s  ${path.relative(root, file)}`);
// Many CI systems show only the end of a long log.
for (const [file, { reasons }] of files)
  for (const reason of reasons) console.log(`Failed in ${path.relative(root, file)}: ${reason}`);
console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
process.exitCode = !hasReports || passed === 0 || failed > 0 || results.some(({ code }) => code !== 0) ? 1 : 0;
