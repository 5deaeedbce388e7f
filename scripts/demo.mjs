// npm run demo: what this tool is for, in two parts.
// 1. Two captured clusters of etcd that lost their majority. What do the survivors hold, and which one is the source?
// 2. Three real processes under load lose their majority. A cluster is rebuilt from the survivor's disk and grown back
//    to three, and every acknowledged write is read back.
// The last lines say what worked, what failed, and where the report is.
import { execFileSync, spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';

const root = path.resolve(import.meta.dirname, '..');
const bin = path.join(root, 'bin', 'run.js');
const scenes = [
  {
    title: 'etcd 3.5.16: three members, n3 is gone. n2 has the longer log and the higher term. Is it the one?',
    case: 'etcd/double-trap-3516',
    members: ['n1', 'n2'],
  },
  {
    title: 'etcd 3.4.23: one survivor of three. What can it promise?',
    case: 'etcd/acked-beyond-commit-34',
    members: ['n1'],
  },
];

const place = fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-demo-'));
const startedAt = performance.now();
/** What was shown to work, and what failed: the last lines say nothing else. */
const shown = [];
const failed = [];
let child = null;
// The drill ends its own processes on Ctrl-C.
process.on('SIGINT', () => (child === null ? process.exit(130) : child.kill('SIGINT')));

for (const scene of scenes) {
  const directory = path.join(place, path.basename(scene.case));
  fs.mkdirSync(directory);
  for (const member of scene.members) {
    // The system tar keeps the holes of the preallocated WAL segments.
    execFileSync('tar', [
      '-xzf',
      path.join(root, 'fixtures', 'corpus', scene.case, `${member}.tar.gz`),
      '-C',
      directory,
    ]);
  }
  say('\n== ', scene.title);
  const { command, code } = await run(directory, ['recover', 'pick', ...scene.members, '--explain']);
  if (code === 0) shown.push(`${scene.case}: a source was picked`);
  else failed.push(`${command}: exit ${code}, its reason is printed above`);
  fs.rmSync(directory, { recursive: true, force: true });
}

say(
  '\n== ',
  'Three members of the embedded engine, real processes under load. Two are killed, one after the other, then the last.',
  "The survivor's disk is read and rebuilt into a cluster of one, which is checked and grown back to three.",
  'Every acknowledged write is read back.',
);
const drill = path.join(root, 'drills', 'demo.yaml');
const { command, code } = await run(place, ['drill', 'run', drill, '--output', 'report']);
const results = path.join(place, 'report');
const record = readRecord(path.join(results, 'record.json'));
const wrong = record?.checks.filter((check) => check.ok === false) ?? [];
const missed = record?.objectives.filter((objective) => !objective.ok) ?? [];
// A limit of time that a busy machine misses is part of the drill's report; a write that is missing fails the demo.
if (record === null || record.verdict === 'could-not-run' || wrong.length > 0 || missed.some(isLoss))
  failed.push(`${command}: ${record?.problem ?? `exit ${code}, its reason is printed above`}`);
else {
  shown.push(`a cluster lost its majority and came back; ${record.rpo.acknowledged} acknowledged writes, none lost`);
  if (missed.length > 0) shown.push(`it took longer than the drill allows (${record.problem}): is this machine busy?`);
}

const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
const count = `${failed.length} ${failed.length === 1 ? 'command' : 'commands'} failed`;
process.stdout.write(`\ndemo: ${failed.length === 0 ? 'all of it worked' : count}, ${seconds} s\n`);
for (const line of shown) say('  ok      ', line);
for (const line of failed) say('  FAILED  ', line);
if (record !== null) process.stdout.write(`The report of the drill: ${path.join(results, 'report.html')}\n`);
process.exitCode = failed.length === 0 ? 0 : 1;

/** Prints a paragraph after its mark, broken where the terminal ends. */
function say(mark, ...sentences) {
  const indent = ' '.repeat(mark.replace('\n', '').length);
  const width = (process.stdout.columns ?? 120) - indent.length;
  const lines = [''];
  for (const word of sentences.join(' ').split(' ')) {
    const line = lines.at(-1);
    if (line !== '' && line.length + 1 + word.length > width) lines.push(word);
    else lines[lines.length - 1] = line === '' ? word : `${line} ${word}`;
  }
  process.stdout.write(`${mark}${lines.join(`\n${indent}`)}\n`);
}

function isLoss({ name }) {
  return name.startsWith('rpo');
}

/** What the drill left; null: it did not get that far. */
function readRecord(file) {
  return fs.existsSync(file) ? JSON.parse(fs.readFileSync(file, 'utf8')) : null;
}

async function run(cwd, args) {
  const command = `raft-inspector ${args.join(' ')}`;
  process.stdout.write(`\n$ ${command}\n`);
  child = spawn(process.execPath, [bin, ...args], { cwd, stdio: ['ignore', 'inherit', 'inherit'] });
  const code = await new Promise((resolve) => child.once('close', (exit, signal) => resolve(exit ?? signal)));
  child = null;
  if (code !== 0) process.stdout.write(`(exit ${code})\n`);
  return { command, code };
}
