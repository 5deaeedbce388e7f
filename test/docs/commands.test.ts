import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type Described, fullFlagRow, offeredFlags } from '../../src/cli/help/pages.ts';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';

const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), 'utf8');

describe('docs/commands.md', function () {
  this.timeout(60_000);
  before(ensureBuilt);

  const sections = read('docs/commands.md').split(/^##+ /m);
  const linesOf = (title: string): string[] =>
    sections.find((section) => section.toLowerCase().startsWith(`${title}\n`))?.split('\n') ?? [];
  const nameOf = (line: string): string => /--[\w-]+/.exec(line)?.[0] ?? '';
  const flagsOf = (title: string): string[] => linesOf(title).filter((line) => line.startsWith('- `-'));

  /** The flags that a reader finds for a command, by following its groups. */
  function findFlags(command: string): string[] {
    const groups = linesOf(command).find((line) => line.startsWith('Groups: ')) ?? '';
    const shared = [...groups.matchAll(/\[(\w+)\]\(#[\w-]+\)(?: \((without )?([^)]+)\))?/g)].flatMap(
      ([, group, without, named]) =>
        flagsOf(`${group} flags`).filter(
          (line) => named === undefined || named.includes(`\`${nameOf(line)}\``) === (without === undefined),
        ),
    );
    const own = [...flagsOf(command), ...shared];
    // A command's own --format takes the place of the general one.
    return [...own, ...flagsOf('shared flags').filter((line) => !own.map(nameOf).includes(nameOf(line)))];
  }

  it('gives each command exactly the flags of its help, with their meaning', () => {
    const { commands } = JSON.parse(read('oclif.manifest.json')) as { commands: Record<string, Described> };
    for (const command of Object.values(commands).filter(({ hidden }) => !hidden)) {
      const found = findFlags(command.id.replaceAll(':', ' ')).map((line) =>
        line.replaceAll(/\\(?=[<*])/g, '').replace('...`: ', '`: '),
      );
      const expected = offeredFlags(command)
        .map(fullFlagRow)
        .map(([term, text]) => `- \`${term}\`: ${text.replace('. May be repeated', '')}`);
      assert.deepEqual(found.toSorted(), expected.toSorted(), command.id);
    }
  });
});
