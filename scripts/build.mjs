// Bundles the commands into dist/ and writes oclif.manifest.json, without a network and without a type check: `npm run
// typecheck` does that. `--partial` leaves out commands that do not bundle, with a warning; releases never use it.
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { Plugin, settings } from '@oclif/core';
import { build } from 'esbuild';
import { buildId } from './build-id.mjs';
import { bundledPackages, joinNotices, readPackageNotice } from './notices.mjs';
import { bundleThread, cacheThread } from './reading-thread.mjs';
import { bundleSchemaWorker } from './schema-worker.mjs';
import { inlineShellScripts } from './shell-scripts.mjs';
import { trimPackages } from './trim-packages.mjs';

const root = path.resolve(import.meta.dirname, '..');
const { version } = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'));
const partial = process.argv.includes('--partial');
const schemaWorker = await bundleSchemaWorker(root);
const define = {
  ...schemaWorker.define,
  ...inlineShellScripts(root),
  __RAFT_INSPECTOR_VERSION__: JSON.stringify(version),
  __RAFT_INSPECTOR_BUILD__: JSON.stringify(buildId(root)),
};

/** Every file under src/commands is a command, and only those. */
function commandFiles() {
  const files = fs.readdirSync(path.join(root, 'src/commands'), { recursive: true, encoding: 'utf8' });
  return files
    .filter((file) => file.endsWith('.ts'))
    .map((file) => path.join('src/commands', file))
    .sort();
}

function bundle(entryPoints, outdir) {
  return build({
    absWorkingDir: root,
    entryPoints,
    outdir,
    outbase: 'src',
    bundle: true,
    splitting: true, // what commands share is loaded once; what a command imports lazily stays lazy
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    // No `keepNames`: it names every closure anew each time that one is made.
    define,
    plugins: [trimPackages],
    legalComments: 'none', // licences are in a file of their own
    metafile: true,
    logLevel: partial ? 'silent' : 'warning',
    chunkNames: 'chunks/[name]-[hash]',
    // Native code cannot be bundled; the others are development tools that the framework looks for and does not need.
    external: ['@node-rs/crc32', 'typescript', 'ts-node', 'tsx', 'tsconfig-paths', 'lmdb'],
    // CommonJS packages inside an ES module still ask for these.
    banner: {
      js:
        "import { createRequire as __createRequire } from 'node:module'; " +
        'const require = __createRequire(import.meta.url); ' +
        'const __dirname = import.meta.dirname, __filename = import.meta.filename;',
    },
  });
}

async function bundleWhatWorks(shared, commands, outdir) {
  const whole = [];
  for (const file of commands) {
    try {
      await build({
        absWorkingDir: root,
        entryPoints: [file],
        bundle: true,
        write: false,
        format: 'esm',
        platform: 'node',
        packages: 'external',
        logLevel: 'silent',
      });
      whole.push(file);
    } catch (error) {
      process.stderr.write(`left out ${file}: ${error.errors?.[0]?.text ?? error.message}\n`);
    }
  }
  return bundle([...shared, ...whole], outdir);
}

const shared = [
  ...['supervise', 'main', 'lab-supervisor'].map((name) => `src/cli/${name}.ts`),
  ...['index', 'testing'].map((name) => `src/engine/library/${name}.ts`),
];
const commands = commandFiles();
const aside = path.join(root, `dist.new-${process.pid}`);
try {
  const { metafile } = await bundle([...shared, ...commands], aside).catch((error) => {
    if (!partial) throw error;
    return bundleWhatWorks(shared, commands, aside);
  });
  await bundleThread(root, path.join(aside, 'cli'), define);
  const packages = bundledPackages({ ...metafile.inputs, ...schemaWorker.inputs });
  const notices = packages.map((directory) => readPackageNotice(path.join(root, directory)));
  fs.writeFileSync(path.join(aside, 'licences.txt'), joinNotices(notices));
  fs.writeFileSync(path.join(aside, 'bundled.json'), JSON.stringify(packages));
  fs.rmSync(path.join(root, 'dist'), { recursive: true, force: true });
  fs.renameSync(aside, path.join(root, 'dist'));
} finally {
  fs.rmSync(aside, { recursive: true, force: true });
}

settings.enableAutoTranspile = false;
const plugin = new Plugin({
  root,
  type: 'core',
  ignoreManifest: true,
  errorOnManifestCreate: !partial,
  respectNoCacheDefault: true,
});
await plugin.load();
const manifest = {
  ...plugin.manifest,
  commands: Object.fromEntries(Object.entries(plugin.manifest.commands).sort(([a], [b]) => (a < b ? -1 : 1))),
};
const file = path.join(root, 'oclif.manifest.json');
fs.writeFileSync(`${file}.new`, `${JSON.stringify(manifest, null, 2)}\n`);
fs.renameSync(`${file}.new`, file);
cacheThread(root);
process.stderr.write(`built ${Object.keys(manifest.commands).length} commands\n`);
