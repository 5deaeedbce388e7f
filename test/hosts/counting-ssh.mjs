// Stands in for ssh on the laptop, and numbers the calls: each login, forwarding and script, also where scripts share a
// session. The call with the number FATAL names its host in `due`, and passes no answer on until `struck` exists.
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { setTimeout as pause } from 'node:timers/promises';

const { HOME, JOURNAL, STEP, FATAL, MOMENT } = process.env;
const words = process.argv.slice(2);
/** A request names the mark that its shell prints when the script starts. */
const REQUEST = /\\036([\da-f]{24})%s\\n' script;/;

process.chdir(`${HOME}/calls`);
/** Whether the fault is due when the current call shows its first sign of life. */
let isDoomed = false;

function readLines(file) {
  return fs.existsSync(file) ? fs.readFileSync(file, 'utf8').split('\n').filter(Boolean) : [];
}

function hasStepBegun() {
  const earlier = readLines('../begun');
  return readLines(`../${JOURNAL}`).some((line) => line.includes(STEP) && !earlier.some((each) => line.includes(each)));
}

function takeNumber() {
  for (let number = fs.readdirSync('.').length + 1; ; number += 1) {
    try {
      fs.writeFileSync(String(number), '', { flag: 'wx' });
      return number;
    } catch (error) {
      if (error.code !== 'EEXIST') throw error;
    }
  }
}

async function strike() {
  fs.writeFileSync('due', `${words[words.indexOf('--') + 1]}\n`);
  while (!fs.existsSync('struck')) await pause(20);
}

async function countCall() {
  if (STEP !== '' && !hasStepBegun()) return;
  if (takeNumber() !== Number(FATAL)) return;
  if (MOMENT === 'before') await strike();
  else isDoomed = true;
}

async function* watchRequests(chunks) {
  // The first request was counted with the start of ssh.
  let isFirst = true;
  for await (const chunk of chunks) {
    if (REQUEST.test(chunk.toString('latin1'))) {
      if (!isFirst) await countCall();
      isFirst = false;
    }
    yield chunk;
  }
}

async function* watchAnswers(chunks) {
  const signOfLife = words.includes('-W') ? /^/ : /^.*?(?:script|connected)\n/s;
  for await (const chunk of chunks) {
    const start = isDoomed ? signOfLife.exec(chunk.toString('latin1')) : null;
    yield chunk.subarray(0, start?.[0].length);
    if (start !== null) break;
  }
  if (!isDoomed) return;
  await strike();
  process.exit(255);
}

if (!words.includes('-G') && !words.includes('-O')) await countCall();
const ssh = spawn('ssh', words, { stdio: ['pipe', 'pipe', 'inherit'] });
const exited = new Promise((resolve) => ssh.once('exit', resolve));
pipeline(process.stdin, watchRequests, ssh.stdin).catch(() => undefined);
await pipeline(watchAnswers(ssh.stdout.iterator({ destroyOnReturn: false })), process.stdout).catch(() => undefined);
process.exit((await exited) ?? 255);
