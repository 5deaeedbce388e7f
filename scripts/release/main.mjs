// npm run release: builds the version of package.json from the current commit into build/release, and tries the result.
// It works in a copy of that commit with freshly installed packages, so nothing else in the checkout can get into a
// release. It publishes nothing.
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { buildImage, findEngine } from './image.mjs';
import { checkNode, downloadNode } from './node.mjs';
import { attempt, ReleaseError, run } from './programs.mjs';
import { tryExecutable, tryPackage } from './smoke.mjs';
import { findOtherVersions, readVersion, UNRELEASED } from './versions.mjs';

const USAGE = 'Usage: npm run release -- [--node <program>] [--base <image>] [--no-image]';
const root = path.resolve(import.meta.dirname, '../..');
const target = path.join(root, 'build/release');
const platform = `${process.platform}-${process.arch}`;
const version = readVersion(root);
const git = (...words) => run('git', words, { cwd: root }).trimEnd();
const say = (text) => process.stdout.write(`${text}\n`);

function readOptions() {
  const options = { node: { type: 'string' }, base: { type: 'string' }, 'no-image': { type: 'boolean' } };
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    throw new ReleaseError(`${error.message}\n${USAGE}`);
  }
}

/** Returns the commit to build. */
function checkCheckout() {
  const changes = git('status', '--porcelain', '--untracked-files=normal');
  if (changes !== '') throw new ReleaseError(`A release is built from a commit. Commit or remove these:\n${changes}`);
  const others = findOtherVersions(root);
  if (others.length > 0) throw new ReleaseError(others.join('\n'));
  return git('rev-parse', 'HEAD');
}

/** Any commit can be built, but only one of them should be published under its version. */
function listDoubts(commit) {
  const doubts = [];
  if (UNRELEASED.test(fs.readFileSync(path.join(root, 'CHANGELOG.md'), 'utf8')))
    doubts.push(`Do not publish this as ${version}: the changelog has unreleased changes. Run npm version first.`);
  const tagged = attempt('git', ['rev-parse', '--verify', `refs/tags/v${version}^{commit}`], { cwd: root });
  if (tagged.code === 0 && tagged.stdout.trim() !== commit)
    doubts.push(`Do not publish this as ${version}: the tag v${version} is on another commit.`);
  return doubts;
}

function buildPackage({ commit, node, source, out }) {
  git('archive', '--output', `${source}.tar`, commit);
  run('tar', ['-xf', `${source}.tar`], { cwd: source });
  run('npm', ['ci', '--include=dev', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: source });
  for (const script of ['scripts/build.mjs', 'scripts/types.mjs']) run(node, [script], { cwd: source });
  run('npm', ['pack', '--ignore-scripts', '--pack-destination', out], { cwd: source });
  return path.join(out, `raft-inspector-${version}.tgz`);
}

function buildExecutable({ node, source, out }) {
  const executable = path.join(out, `raft-inspector-${version}-${platform}`);
  run(node, ['scripts/rescue.mjs', '--out', executable], { cwd: source });
  fs.writeFileSync(path.join(out, 'licences.txt'), run(executable, ['version', '--licences']));
  return executable;
}

/** A packaged chart is only an archive of its directory, so it needs no Helm. */
function buildChart({ commit, out }) {
  const archive = path.join(out, `raft-protect-${version}.tgz`);
  git('archive', '--prefix=raft-protect/', '--output', archive, `${commit}:deploy/helm/raft-protect`);
  return archive;
}

function writeBom({ commit, node, nodeVersion, source, out }) {
  const file = path.join(out, `raft-inspector-${version}.cdx.json`);
  run(node, ['scripts/sbom.mjs', file], { cwd: source });
  const bom = JSON.parse(fs.readFileSync(file, 'utf8'));
  bom.metadata.properties = [{ name: 'raft-inspector:commit', value: commit }];
  bom.components.push({
    'bom-ref': `node@${nodeVersion}`,
    type: 'platform',
    name: 'node',
    version: nodeVersion,
    description: 'The runtime inside the single executable',
    purl: `pkg:generic/node@${nodeVersion}`,
    licenses: [{ license: { id: 'MIT' } }],
  });
  fs.writeFileSync(file, `${JSON.stringify(bom, null, 2)}\n`);
}

function writeChecksums(out) {
  const lines = fs.readdirSync(out).map((name) => {
    const digest = crypto.createHash('sha256').update(fs.readFileSync(path.join(out, name)));
    return `${digest.digest('hex')}  ${name}\n`;
  });
  fs.writeFileSync(path.join(out, 'SHA256SUMS'), lines.join(''));
}

/** Fills `out`, and returns what was left out or not tried. */
function buildAll(options, commit, scratch, out) {
  const makeDirectory = (name) => fs.mkdtempSync(path.join(scratch, `${name}-`));
  const node = options.node === undefined ? downloadNode(makeDirectory('node'), platform) : options.node;
  const job = { commit, node, nodeVersion: checkNode(node, platform), source: makeDirectory('source'), out };
  const notes = [];

  say('Building and trying the package');
  tryPackage(buildPackage(job), job.source, makeDirectory('package'));
  writeBom(job);
  say(`Building and trying the executable, with Node ${job.nodeVersion}`);
  tryExecutable(buildExecutable(job), job.source, makeDirectory('executable'));

  const chart = buildChart(job);
  const values = 'image=raft-inspector,statefulset=etcd,repo=s3://backups/etcd,recipient=age1example,keepWithin=7d';
  if (attempt('helm', ['version']).code === 0) run('helm', ['template', 'backup', chart, '--set', values]);
  else notes.push('The chart was not tried, because Helm is not installed.');

  const engine = options['no-image'] ? undefined : findEngine();
  if (engine === undefined) {
    const reason = options['no-image'] ? 'of --no-image' : 'neither Docker nor Podman has an engine that answers';
    notes.push(`The image was left out, because ${reason}.`);
  } else {
    say(`Building and trying the image, with ${engine}`);
    buildImage({ engine, source: job.source, version, base: options.base, out });
  }
  writeChecksums(out);
  return notes;
}

function release() {
  const options = readOptions();
  // The build runs in another directory.
  if (options.node?.includes('/')) options.node = path.resolve(process.env.INIT_CWD ?? '.', options.node);
  const commit = checkCheckout();
  const doubts = listDoubts(commit);
  // The directory appears only when everything in it has passed, and never holds the files of an earlier run.
  const aside = `${target}.new`;
  for (const directory of [target, aside]) fs.rmSync(directory, { recursive: true, force: true });
  fs.mkdirSync(aside, { recursive: true });
  const scratch = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-release-')));
  try {
    const notes = buildAll(options, commit, scratch, aside);
    fs.renameSync(aside, target);
    say(`\nBuilt ${version} from commit ${commit.slice(0, 8)} into ${target}. Nothing was published.`);
    for (const name of fs.readdirSync(target)) say(`  ${name}`);
    for (const note of [...notes, ...doubts]) say(note);
  } finally {
    for (const directory of [scratch, aside]) fs.rmSync(directory, { recursive: true, force: true });
  }
}

try {
  release();
} catch (error) {
  if (!(error instanceof ReleaseError)) throw error;
  process.stderr.write(`${error.message.trimEnd()}\nNo release was built.\n`);
  process.exitCode = 1;
}
