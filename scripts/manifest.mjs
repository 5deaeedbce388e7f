// The commands as the build wrote them down, for the scripts that generate files.
import fs from 'node:fs';
import path from 'node:path';

export const root = path.resolve(import.meta.dirname, '..');
export const pjson = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'));
const manifest = JSON.parse(fs.readFileSync(path.join(root, 'oclif.manifest.json'), 'utf8'));
export const commands = Object.values(manifest.commands).filter((command) => !command.hidden);

export function wordsOf(command) {
  return command.id.replaceAll(':', ' ');
}

/** Writes generated files, by path from the root; with `--check` it only compares, and a difference ends in exit 1. */
export function writeOrCheck(files, stale, script) {
  const present = (file) => fs.existsSync(path.join(root, file)) && fs.readFileSync(path.join(root, file), 'utf8');
  const changed = [...files].filter(([file, text]) => present(file) !== text);
  if (process.argv.includes('--check')) {
    for (const file of [...stale, ...changed.map(([name]) => name)])
      process.stderr.write(`${file} is not what scripts/${script}.mjs makes: npm run docs\n`);
    process.exitCode = stale.length + changed.length > 0 ? 1 : 0;
    return;
  }
  for (const file of stale) fs.rmSync(path.join(root, file));
  for (const [file, text] of changed) fs.writeFileSync(path.join(root, file), text);
  process.stderr.write(`${script}: wrote ${changed.length} of ${files.size} files, removed ${stale.length}\n`);
}
