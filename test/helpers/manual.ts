// Reads the commands and screens of the manual. A `console` block holds commands after `$ `, each with what it printed
// in a test. UPDATE_GOLDEN=1 makes those tests write the screens into the pages. A screen that ends with `…` shows
// only the first paragraph of the output.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { load } from 'js-yaml';
import { type Ran, ROOT } from './cli.ts';

export interface PageCommand {
  /** The second-level heading above the command. */
  readonly section: string;
  /** All that the reader types. */
  readonly line: string;
  /** The output that the page shows, or null if the command is not in a `console` block. */
  readonly screen: string | null;
  /** Where the command and its screen are in the page, as `[from, to)`. */
  readonly range: readonly [number, number];
}

const TYPED: Readonly<Record<string, RegExp>> = {
  console: /^\$ (.+)\n((?:(?!\$ ).*\n)*)/gm,
  sh: /^((?:.*\\\n)*.+)\n/gm,
};

export function readPage(page: string): string {
  return fs.readFileSync(path.join(ROOT, page), 'utf8');
}

/** Every command that a page tells the reader to type: after a prompt, in a `sh` block, or inline in the text. */
export function parseCommands(text: string): PageCommand[] {
  const commands: PageCommand[] = [];
  let section = '';
  const add = (typed: string, screen: string | null, from: number, length: number): void => {
    commands.push({ section, line: typed.replace(/ *\\?\n */g, ' '), screen, range: [from, from + length] });
  };
  for (const part of text.matchAll(/^## (.+)|^```(\w*)\n([^]*?)^```|`((?:sudo )?raft-inspector\s[^`]+)`/gm)) {
    const [whole, heading, language = '', block = '', inline] = part;
    section = heading ?? section;
    if (inline !== undefined) add(inline, null, part.index, whole.length);
    const pattern = TYPED[language];
    for (const found of pattern === undefined ? [] : block.matchAll(pattern))
      add(found[1]!, found[2] ?? null, part.index + whole.indexOf('\n') + 1 + found.index, found[0].length);
  }
  return commands;
}

/** The first command of a page that matches. If the page repeats that line with a screen, it is the repetition. */
export function findCommand(page: string, pattern: RegExp): PageCommand {
  const commands = parseCommands(readPage(page));
  const first = commands.find(({ line }) => pattern.test(line));
  assert.ok(first !== undefined, `${page} has no command that matches ${pattern}`);
  return commands.find(({ line, screen }) => line === first.line && screen !== null) ?? first;
}

/** A file of profiles with the one that the README shows under this name, for the key that `age-keygen` has printed. */
export function profileOfReadme(name: string, printedKey: string): string {
  const [, shown = ''] = /```yaml\n([^`]*)/.exec(readPage(GUIDE.readme))!;
  const { profiles } = load(shown.replaceAll('age1...', /age1\w+/.exec(printedKey)![0])) as {
    profiles: Record<string, object>;
  };
  return JSON.stringify({ profiles: { [name]: profiles[name] } });
}

/** The words that a line gives to `raft-inspector`, without their quotes. Null if it calls only other programs. */
export function argumentsOf(line: string): string[] | null {
  const words: string[] = line.replace(/ +# .*/, '').match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? [];
  if (!words.includes('raft-inspector')) return null;
  const rest = words.slice(words.indexOf('raft-inspector') + 1);
  const end = rest.findIndex((word) => ['|', '>', '&&'].includes(word));
  return rest.slice(0, end < 0 ? undefined : end).map((word) => word.replace(/^(['"])(.*)\1$/, '$2'));
}

/** The words in capitals that begin the first line of a result, such as `SOURCE` or `APPLIED`. */
export function findVerdict(output: string): string | undefined {
  return /^[A-Z]{2,}(?: [A-Z]{2,})*\b/m.exec(output)?.[0];
}

/** The parts of a screen that do not depend on ids, times, or which member leads. */
export function outlineOf(output: string): object {
  return {
    isEmpty: output.trim() === '',
    verdict: findVerdict(output),
    cause: /^ {2}Diagnosis [^]*?\(([a-z-]+)\)$/m.exec(output)?.[1],
    columns: output.match(/^ +[A-Z]+(?: +[A-Z]+)+$/gm)?.map((line) => line.trim().split(/ +/)),
    next: /^Next: raft-inspector ([a-z]+(?: [a-z]+)?)/m.exec(output)?.[1],
  };
}

/** Compares the output with the command's screen, or writes it into the page. `typed` is the line that was run. */
export function checkScreen(page: string, command: PageCommand, printed: string, typed = command.line): void {
  if (command.screen === null) return;
  const output = command.screen.endsWith('\n…\n') ? `${printed.split('\n\n')[0]}\n…\n` : printed;
  if (process.env['UPDATE_GOLDEN'] !== '1')
    return assert.deepEqual(outlineOf(output), outlineOf(command.screen), `${page}: ${typed}\n${printed}`);
  const text = readPage(page);
  // Earlier updates may have moved the command.
  const [from, to] = parseCommands(text).find(({ line, screen }) => line === command.line && screen !== null)!.range;
  fs.writeFileSync(path.join(ROOT, page), `${text.slice(0, from)}$ ${typed}\n${output}${text.slice(to)}`);
}

/** Types the commands of pages into a shell, as a reader would, and checks their screens. */
export class Reader {
  private confirmation = '';
  private readonly typed = new Set<string>();

  constructor(private readonly shell: (script: string) => Promise<Ran>) {}

  /** Runs the first command that matches, and returns its output. `--confirm` gets the value of the last preview. */
  async type(page: string, pattern: RegExp, { exits = 0, shell = this.shell } = {}): Promise<string> {
    const command = findCommand(page, pattern);
    const line = command.line.replace(/(?<=--confirm )\w+/, this.confirmation);
    const { code, stdout } = await shell(`exec 2>&1; ${line}`);
    assert.equal(code, exits, `${page}: ${line}\n${stdout}`);
    this.confirmation = /--confirm (\w+)/.exec(stdout)?.[1] ?? this.confirmation;
    checkScreen(page, command, stdout, line);
    this.typed.add(`${page}: ${command.line}`).add(`${page}: ${line}`);
    return stdout;
  }

  /** Runs the command that a preview has printed after `Next`, and returns its output. */
  async typeNext(preview: string): Promise<string> {
    const [, line] = /^Next: (.* --execute.*)$/m.exec(preview) ?? assert.fail(preview);
    const { code, stdout } = await this.shell(`exec 2>&1; ${line}`);
    assert.equal(code, 0, `${line}\n${stdout}`);
    return stdout;
  }

  /** The commands that have a screen in these pages, and have not been run. */
  listUnchecked(pages: readonly string[]): string[] {
    return pages
      .flatMap((page) =>
        parseCommands(readPage(page)).flatMap(({ line, screen }) => (screen === null ? [] : [`${page}: ${line}`])),
      )
      .filter((name) => !this.typed.has(name));
  }
}

export const GUIDE = {
  readme: 'README.md',
  install: 'docs/guide/1-install.md',
  diagnose: 'docs/guide/2-diagnose.md',
  recover: 'docs/guide/3-recover.md',
  backUp: 'docs/guide/4-back-up.md',
  getDataBack: 'docs/guide/5-get-data-back.md',
  drill: 'docs/guide/6-drill.md',
  upgrade: 'docs/guide/7-upgrade.md',
} as const;
