// The thread of the commands that only read (src/thread) as one script, and V8's code cache for it. Under another
// build of Node the cache is not used, and the script is compiled as it runs. V8's own check does not suffice: it takes
// the cache of another build with the same V8, and can then crash.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { trimPackages } from './trim-packages.mjs';

const LOADER = `const fs = require('node:fs');
const { Script } = require('node:vm');
const filename = __dirname + '/reading.js';
const build = [process.version, process.platform, process.arch, fs.statSync(process.execPath).size].join('-');
const cache = (exports.cache = __dirname + '/reading-' + build + '.cache');
const cachedData = fs.existsSync(cache) ? fs.readFileSync(cache) : undefined;
exports.script = new Script(fs.readFileSync(filename, 'latin1'), { filename, cachedData });
exports.script.runInThisContext()(require, __filename, __dirname);
`;

/** Runs a command, so that the cache holds what a run compiles too. */
const WARM_UP = `const [, loader, root, member] = process.argv;
const threads = require('node:worker_threads');
threads.workerData = { words: ['inspect', 'member', member], root, stage: new Int32Array(1) };
const { script, cache } = require(loader);
process.on('exit', () => {
  const fs = require('node:fs');
  fs.writeFileSync(cache + '.new', script.createCachedData());
  fs.renameSync(cache + '.new', cache);
});
`;

export async function bundleThread(root, directory, define) {
  const outfile = path.join(directory, 'reading.js');
  await build({
    absWorkingDir: root,
    entryPoints: ['src/thread/start.ts'],
    outfile,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20.19',
    supported: { 'dynamic-import': false },
    plugins: [trimPackages],
    minifyWhitespace: true,
    lineLimit: 200,
    legalComments: 'none',
    external: ['@node-rs/crc32', 'typescript', 'ts-node', 'tsx', 'tsconfig-paths', 'lmdb'],
    define: { ...define, 'import.meta.url': '__filename', 'import.meta.dirname': '__dirname' },
    banner: { js: '(function (require, __filename, __dirname) { "use strict"; const module = { exports: {} };' },
    footer: { js: '})' },
  });
  // ASCII is read without decoding. Only regular expressions are left with other characters.
  const escaped = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  fs.writeFileSync(outfile, fs.readFileSync(outfile, 'utf8').replace(/[\u0080-\uffff]/g, escaped));
  fs.writeFileSync(path.join(directory, 'thread.cjs'), LOADER);
}

export function cacheThread(root) {
  const directory = path.join(root, 'dist/cli');
  const member = path.join(root, 'fixtures/native/v1-healthy/n1');
  const words = ['-e', WARM_UP, path.join(directory, 'thread.cjs'), pathToFileURL(`${root}/`).href, member];
  const { stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  if (!fs.readdirSync(directory).some((name) => name.endsWith('.cache')))
    throw new Error(`the reading thread does not run: ${stderr}`);
}
