// Tries what a release has built, as a user would: outside the checkout, and with nothing but that one artefact.
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { findUnloadedCommands } from './every-command.mjs';
import { attempt, ReleaseError, run } from './programs.mjs';
import { readVersion } from './versions.mjs';

const TIMEOUT_MS = 300_000;

function expect(isTrue, problem, { stdout, stderr }) {
  if (!isTrue) throw new ReleaseError(`${problem}:\n${stdout}${stderr}`);
}

/** @param tool Runs the artefact with some words and an input. */
export function tryVersionAndDiagnosis(name, version, tool) {
  const asked = tool(['version', '--json']);
  expect(asked.code === 0 && JSON.parse(asked.stdout).data.version === version, `${name} is not ${version}`, asked);
  const told = tool(['doctor', '--log', '-', '--json'], 'walpb: crc mismatch\n');
  expect(told.code === 3 && told.stdout.includes('"data-damaged"'), `${name} does not diagnose a log`, told);
}

/** The drill of the demo, which loads the native modules. A limit of time that a busy machine misses is accepted. */
function tryRecovery(name, drill, home, tool) {
  const ran = tool(['drill', 'run', drill, '--output', 'report']);
  const file = path.join(home, 'report/record.json');
  expect(fs.existsSync(file), `${name} does not run the demo's drill`, ran);
  const { verdict, checks, objectives, rpo } = JSON.parse(fs.readFileSync(file, 'utf8'));
  const isLossy = objectives.some((objective) => objective.name.startsWith('rpo') && !objective.ok);
  const isWrong = verdict === 'could-not-run' || checks.some(({ ok }) => ok === false);
  expect(!isWrong && !isLossy && rpo.acknowledged > 0, `${name} does not recover the demo's cluster`, ran);
}

function tryProgram({ program, source, home, drill, searchPath }) {
  const name = path.relative(home, program);
  const env = { PATH: searchPath, HOME: home, TMPDIR: process.env.TMPDIR };
  const tool = (words, input = '') => attempt(program, words, { cwd: home, env, input, timeout: TIMEOUT_MS });
  tryVersionAndDiagnosis(name, readVersion(source), tool);
  const unloaded = findUnloadedCommands(source, tool);
  if (unloaded.length > 0) throw new ReleaseError(`${name} cannot load every command:\n${unloaded.join('\n')}`);
  tryRecovery(name, drill, home, tool);
}

/** The packages that npm has installed below `home` and that the lock file does not have in that version. */
export function findUntestedPackages(source, home) {
  const { packages } = JSON.parse(fs.readFileSync(path.join(source, 'package-lock.json'), 'utf8'));
  const installed = JSON.parse(run('npm', ['query', '--global', '--prefix', home, '#raft-inspector *'], { cwd: home }));
  return installed
    .filter(({ name, version }) => packages[`node_modules/${name}`]?.version !== version)
    .map(({ name, version }) => `${name}@${version}`);
}

/** Installs the package below the empty directory `home`, and runs it with the Node of this machine. */
export function tryPackage(archive, source, home) {
  const flags = ['--global', '--prefix', home, '--ignore-scripts', '--no-audit', '--no-fund'];
  run('npm', ['install', ...flags, archive], { cwd: home });
  const untested = findUntestedPackages(source, home);
  if (untested.length > 0) throw new ReleaseError(`The package installs untested versions: ${untested.join(', ')}`);
  const drill = path.join(home, 'lib/node_modules/raft-inspector/drills/demo.yaml');
  const searchPath = [path.dirname(process.execPath), '/usr/bin', '/bin'].join(path.delimiter);
  tryProgram({ program: path.join(home, 'bin/raft-inspector'), source, home, drill, searchPath });
}

/** Runs a copy of the executable in the empty directory `home`, with no other program on the PATH. */
export function tryExecutable(executable, source, home) {
  const program = path.join(home, 'raft-inspector');
  fs.copyFileSync(executable, program);
  tryProgram({ program, source, home, drill: path.join(source, 'drills/demo.yaml'), searchPath: home });
}
