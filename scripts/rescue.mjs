// Builds build/raft-inspector: one executable for hosts without Node, made of the Node that runs this script, the tool
// and its native code, with their licence notices. It runs on hosts with the same system and processor. `--out FILE`
// writes it elsewhere.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import vm from 'node:vm';
import { build } from 'esbuild';
import { buildId } from './build-id.mjs';
import { bundledPackages, findNodeLicence, joinNotices, readPackageNotice } from './notices.mjs';
import { inlineShellScripts } from './shell-scripts.mjs';
import { bundleSchemaWorker } from './schema-worker.mjs';
import { trimPackages } from './trim-packages.mjs';

const root = path.resolve(import.meta.dirname, '..');
const require = createRequire(import.meta.url);
const at = process.argv.indexOf('--out');
const out = path.resolve(at < 0 ? path.join(root, 'build/raft-inspector') : process.argv[at + 1]);
const FUSE = 'NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2';

// The first script of both threads. Ordinary `require` would look for packages beside the executable.
const LOADER = `{
  const { getAsset, getRawAsset } = process.getBuiltinModule('node:sea');
  const { Script } = process.getBuiltinModule('node:vm');
  const require = (id) => {
    const found = process.getBuiltinModule(id);
    if (found === undefined) throw Object.assign(new Error('cannot find ' + id), { code: 'MODULE_NOT_FOUND' });
    return found;
  };
  const cachedData = Buffer.from(getRawAsset('tool.cache'));
  const script = new Script(getAsset('tool.js', 'utf8'), { filename: 'raft-inspector', cachedData });
  script.runInThisContext()(require, process.execPath);
}
`;

/** Packages with native code find it inside the executable, as do the notices. Users' modules are imported differently. */
const standIns = {
  name: 'stand-ins',
  setup({ onResolve }) {
    const stand = { path: path.join(root, 'src/rescue/addons.ts') };
    onResolve({ filter: /^node-gyp-build-optional-packages$/ }, () => stand);
    onResolve({ filter: /^node:module$/ }, ({ importer }) => (importer.endsWith('crc32c.ts') ? stand : undefined));
    onResolve({ filter: /\/system\/import-file\.ts$/ }, () => ({ path: path.join(root, 'src/rescue/import-file.ts') }));
    onResolve({ filter: /\/frame\/licences\.ts$/ }, () => ({ path: path.join(root, 'src/rescue/licences.ts') }));
  },
};

/** A module that loads each command from the source of the file that the manifest names for it. */
function commandLoader() {
  const { commands } = JSON.parse(fs.readFileSync(path.join(root, 'oclif.manifest.json'), 'utf8'));
  const entries = Object.values(commands).map(({ id, relativePath: [_dist, ...inside] }) => {
    const source = path.join(root, 'src', ...inside).replace(/\.js$/, '.ts');
    return `${JSON.stringify(id)}: () => import(${JSON.stringify(source)})`;
  });
  return `const commands = { ${entries.join(', ')} };
export const __RAFT_INSPECTOR_LOAD_COMMAND__ = (id) => commands[id]();`;
}

/** Returns the files that went into the bundle. */
async function bundle(outfile, commandsFile) {
  const { version } = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'));
  const schemaWorker = await bundleSchemaWorker(root);
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['src/rescue/start.ts'],
    outfile,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20.19',
    // A script from a code cache cannot use import(), with which some packages load Node's own modules.
    supported: { 'dynamic-import': false },
    keepNames: true,
    minifyWhitespace: true,
    legalComments: 'none', // the notices are an asset of their own
    metafile: true,
    external: ['typescript', 'ts-node', 'tsx', 'tsconfig-paths'],
    define: {
      ...schemaWorker.define,
      __RAFT_INSPECTOR_VERSION__: JSON.stringify(version),
      ...inlineShellScripts(root),
      __RAFT_INSPECTOR_BUILD__: JSON.stringify(buildId(root)),
      'import.meta.url': '__url',
      // Only code that runs without a build uses it.
      'import.meta.dirname': 'undefined',
    },
    inject: [commandsFile],
    plugins: [standIns, trimPackages],
    banner: { js: '(function (require, __filename) { const module = { exports: {} }, __url = "file://" + __filename;' },
    footer: { js: '})' },
  });
  return { ...metafile.inputs, ...schemaWorker.inputs };
}

function collectNotices(inputs, nodeLicence) {
  // These are inside only as machine code: the first as a module of its own, and the second within that of lmdb.
  const compiled = ['node_modules/@node-rs/crc32', 'node_modules/node-addon-api'];
  const packages = [...new Set([...bundledPackages(inputs), ...compiled])];
  return joinNotices([
    `raft-inspector\n\n${fs.readFileSync(path.join(root, 'LICENSE'), 'utf8')}`,
    `Node.js ${process.versions.node}\n\n${nodeLicence}`,
    ...packages.map((directory) => readPackageNotice(path.join(root, directory))),
  ]);
}

/** The file of native code that a package loads on this machine. */
function nativeFile(name) {
  require(name);
  const word = path.basename(name);
  return Object.keys(require.cache).find((file) => file.endsWith('.node') && file.includes(word));
}

/** What it prints is of interest only when it fails: the injector warns of section names that Node never had. */
function run(program, ...words) {
  const { status, stdout, stderr, error } = spawnSync(program, words, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`${program} ${words.join(' ')} failed\n${error?.message ?? stdout + stderr}`);
}

/** macOS starts no program whose signature is broken. One without an identity is enough. */
function inject(program, blob) {
  const isMac = process.platform === 'darwin';
  const injector = path.join(root, 'node_modules/postject/dist/cli.js');
  const segment = isMac ? ['--macho-segment-name', 'NODE_SEA'] : [];
  if (isMac) run('codesign', '--remove-signature', program);
  run(process.execPath, injector, program, 'NODE_SEA_BLOB', blob, '--sentinel-fuse', FUSE, ...segment);
  if (isMac) run('codesign', '--sign', '-', program);
}

function refuseNode(reason) {
  process.stderr.write(
    `${process.execPath} cannot be made into a single executable. ${reason}\n` +
      'Run this again with a Node from nodejs.org, or use npm run release, which downloads a suitable one.\n',
  );
  process.exit(2);
}

// The tool is injected into a copy of the program, so the program has to contain all of Node.
if (!fs.readFileSync(process.execPath).includes(FUSE))
  refuseNode('It loads Node from a shared library, or was built without support for single executables.');
const nodeLicence = findNodeLicence(process.execPath);
if (nodeLicence === undefined)
  refuseNode('It was installed without its LICENSE file, which the executable must carry.');

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-rescue-'));
try {
  const inside = (name) => path.join(directory, name);
  fs.writeFileSync(inside('commands.js'), commandLoader());
  const inputs = await bundle(inside('tool.js'), inside('commands.js'));
  fs.writeFileSync(inside('licences.txt'), collectNotices(inputs, nodeLicence));
  fs.writeFileSync(inside('loader.js'), LOADER);
  fs.writeFileSync(inside('tool.cache'), new vm.Script(fs.readFileSync(inside('tool.js'), 'utf8')).createCachedData());
  const assets = {
    'loader.js': inside('loader.js'),
    'tool.js': inside('tool.js'),
    'tool.cache': inside('tool.cache'),
    'licences.txt': inside('licences.txt'),
    'package.json': path.join(root, 'package.json'),
    'oclif.manifest.json': path.join(root, 'oclif.manifest.json'),
    'lmdb.node': nativeFile('lmdb'),
    'crc32.node': nativeFile('@node-rs/crc32'),
  };
  const config = { main: inside('loader.js'), output: inside('blob'), disableExperimentalSEAWarning: true, assets };
  fs.writeFileSync(inside('sea.json'), JSON.stringify(config));
  run(process.execPath, '--experimental-sea-config', inside('sea.json'));
  fs.mkdirSync(path.dirname(out), { recursive: true });
  fs.copyFileSync(process.execPath, `${out}.new`);
  fs.chmodSync(`${out}.new`, 0o755);
  inject(`${out}.new`, inside('blob'));
  fs.renameSync(`${out}.new`, out);
} finally {
  fs.rmSync(directory, { recursive: true, force: true });
}
process.stderr.write(`built ${out}, ${(fs.statSync(out).size / 1e6).toFixed(0)} MB\n`);
