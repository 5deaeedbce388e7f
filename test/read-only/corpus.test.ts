import assert from 'node:assert/strict';
import { membersOf } from '../corpus/case-reading.ts';
import { runCli } from '../helpers/cli.ts';
import { corpusCases, truthOf, unpackCase, unpackMember } from '../helpers/corpus.ts';
import { treeFingerprint } from '../helpers/tree-fingerprint.ts';
import { lookingCommands } from './commands.ts';

const CASES = corpusCases().filter((name) => truthOf(name).members !== undefined);

describe('read-only: looking leaves names, sizes, times and modes as they were', function () {
  this.timeout(600_000);
  for (const name of CASES) {
    it(name, () => {
      const root = unpackCase(name);
      const before = treeFingerprint(root, 'bytes');
      for (const args of lookingCommands(membersOf(name).map((member) => unpackMember(name, member)))) {
        const { code, stderr } = runCli(args);
        assert.ok(
          code === 0 || code === 3 || code === 9 || code === 11,
          `${args.slice(0, 2).join(' ')} ended with ${code}: ${stderr.slice(0, 600)}`,
        );
        assert.deepEqual(treeFingerprint(root, 'bytes'), before, `${args.slice(0, 3).join(' ')} changed something`);
      }
    });
  }
});
