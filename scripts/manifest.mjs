// The commands as the build wrote them down, and how generated pages describe them: for man.mjs and commands.mjs.
import fs from 'node:fs';
import path from 'node:path';

export const root = path.resolve(import.meta.dirname, '..');
export const pjson = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'));
const manifest = JSON.parse(fs.readFileSync(path.join(root, 'oclif.manifest.json'), 'utf8'));
export const commands = Object.values(manifest.commands).filter((command) => !command.hidden);

/** Text of a command with the names that it leaves open. */
export function fill(text, command) {
  return text
    .replaceAll(/<%=\s*config\.bin\s*%>/g, 'raft-inspector')
    .replaceAll(/<%=\s*command\.id\s*%>/g, command ? wordsOf(command) : '');
}

export function wordsOf(command) {
  return command.id.replaceAll(':', ' ');
}

/** The first line of the summary, without a full stop. */
export function summaryOf(command) {
  return fill(command.summary ?? command.description ?? '', command)
    .split('\n')[0]
    .replace(/\.$/, '');
}

export function argumentsOf(command) {
  return Object.values(command.args ?? {}).filter((arg) => !arg.hidden);
}

export function flagsOf(command) {
  return Object.values(command.flags).filter((flag) => !flag.hidden);
}

/** The name of a flag's value; undefined for a switch. */
export function valueOf(flag) {
  if (flag.type !== 'option') return undefined;
  return (flag.helpValue ?? flag.options?.join('|') ?? flag.name).toString().replace(/^<|>$/g, '');
}

/** Sentences about a flag: what it does, its values, its default. */
export function factsOf(flag) {
  const summary = fill(flag.summary ?? flag.description ?? '');
  const isSpelled = flag.options?.join('|') === valueOf(flag);
  const hasDefault = flag.default !== undefined && typeof flag.default !== 'object' && flag.default !== false;
  return [
    summary.replace(/([^.])$/, '$1.'),
    flag.options?.length > 0 && !isSpelled ? `One of ${flag.options.join(', ')}.` : '',
    hasDefault ? `Default ${flag.default}.` : '',
    ...(flag.aliases ?? []).map((alias) => `Also spelled --${alias}.`),
    flag.multiple && !/may be repeated/i.test(summary) ? 'May be repeated.' : '',
    flag.required ? 'Required.' : '',
  ].filter(Boolean);
}

export function examplesOf(command) {
  const list = (command.examples ?? []).map((example) =>
    typeof example === 'string' ? { command: example } : example,
  );
  return list.map((example) => ({
    text: fill(example.command, command).trim(),
    description: example.description && fill(example.description, command),
  }));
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
