import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { shellQuote } from '../../../src/engine/model/shell-quote.ts';

const SHELLS = ([['sh'], ['dash'], ['bash'], ['zsh'], ['zsh', '--emulate', 'sh'], ['busybox', 'sh']] as const).filter(
  ([shell]) => spawnSync(shell, ['--help']).error === undefined,
);

const WORDS = [
  'n1',
  'db 1;$(touch ran)',
  '',
  "it's",
  "'; echo ran; '",
  '`id`',
  '$HOME',
  '~root',
  '#no',
  '*',
  '\\n',
  '50%s %d',
  'a\tb',
  '\u001b[31mred\u001b[0m',
  "\u0007'$(touch ran)'%n\\",
  'a\nb',
  'a\n\n',
  '\n',
  'right \u202e left',
  'größe 名',
  '-n',
  '-\u0001',
  '!!',
  '{a,b}',
];

describe('shellQuote', () => {
  it('leaves harmless words as they are', () => {
    assert.equal(shellQuote('https://10.0.0.11:2380,n1=/srv/a_b@1.2+3%'), 'https://10.0.0.11:2380,n1=/srv/a_b@1.2+3%');
  });

  it('holds no character that a terminal would act on or a screen would spell out', () => {
    // oxlint-disable-next-line no-control-regex -- control characters are what this is about
    for (const word of WORDS) assert.doesNotMatch(shellQuote(word), /[\u0000-\u001f\u202e]/);
  });

  for (const [shell, ...args] of SHELLS) {
    it(`gives ${[shell, ...args].join(' ')} the very word`, () => {
      for (const word of WORDS) {
        const script = `set -u; env printf '<%s>' ${shellQuote(word)} ${shellQuote(word)}/more`;
        assert.equal(
          execFileSync(shell, [...args, '-c', script], { encoding: 'utf8' }),
          `<${word}><${word}/more>`,
          script,
        );
      }
    });
  }
});
