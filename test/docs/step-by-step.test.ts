import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, runCli } from '../helpers/cli.ts';
import { copyMember, truthOf } from '../helpers/corpus.ts';
import { adaptWords, assertAsShown, NOT_RUN, readStepByStep } from '../helpers/step-by-step.ts';
import { argumentsOf, parseCommands } from '../helpers/manual.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { isolationMissing } from '../helpers/without-network.ts';

/** The commands that this file runs on captured data. */
const OFFLINE = ['recover pick', 'recover plan', 'recover apply', 'recover report'];

/** The commands that need a server, by section. test/live/step-by-step.test.ts runs these sections in full. */
const LIVE: Readonly<Record<string, readonly string[]>> = {
  etcd: ['recover rehearse', 'recover verify', 'member add', 'member wait', 'member promote'],
  Consul: ['recover rehearse', 'recover verify'],
  'Practise first': ['lab up', 'lab down'],
};

const SURVIVORS = [
  { section: 'etcd', fixture: 'etcd/healthy-3530', member: 'n3', nameOnPage: 'n3' },
  { section: 'Consul', fixture: 'consul/quorum-loss-187', member: 'consul-3', nameOnPage: 's3' },
];

describe('docs/reference/step-by-step.md', () => {
  const commands = readStepByStep();

  it('has only commands that a test runs, or that are listed with a reason', () => {
    const untested = commands.filter(({ section, name }) => {
      const isOffline = OFFLINE.includes(name) && SURVIVORS.some((survivor) => survivor.section === section);
      return !isOffline && !LIVE[section]?.includes(name) && !(name in NOT_RUN);
    });
    assert.deepEqual(untested, []);
  });

  it('still has every command that the tests list', () => {
    const listed = [...OFFLINE, ...Object.values(LIVE).flat(), ...Object.keys(NOT_RUN)];
    assert.deepEqual(
      listed.filter((name) => !commands.some((command) => command.name === name)),
      [],
    );
  });

  it('is searched for commands after a prompt, in a block and in the text, but not in the output', () => {
    const page = [
      '## One',
      '```console',
      '$ raft-inspector recover pick m3',
      'Next: raft-inspector recover plan m3',
      '      raft-inspector recover apply',
      '```',
      '## Two',
      '```sh',
      'raft-inspector lab up',
      'raft-inspector lab down',
      '```',
      'Run `raft-inspector member\nlist`.',
    ].join('\n');
    assert.deepEqual(
      parseCommands(page).map(({ section, line }) => `${section}: ${argumentsOf(line)?.join(' ')}`),
      ['One: recover pick m3', 'Two: lab up', 'Two: lab down', 'Two: member list'],
    );
  });

  for (const { section, fixture, member, nameOnPage } of SURVIVORS)
    it(`${section}: the offline commands recover a captured member`, function () {
      skipWithout(this, isolationMissing());
      ensureBuilt();
      const copy = copyMember(fixture, member);
      const cwd = path.dirname(copy);
      try {
        fs.renameSync(copy, path.join(cwd, nameOnPage));
        // A Consul data directory has a file with the id of its server, which the captured archives leave out.
        const nodeId = truthOf(fixture).cluster?.node_ids?.[member];
        if (nodeId !== undefined) fs.writeFileSync(path.join(cwd, nameOnPage, 'node-id'), nodeId);
        for (const command of commands)
          if (command.section === section && OFFLINE.includes(command.name))
            assertAsShown(command, runCli(adaptWords(command, cwd), { cwd }));
        assert.match(runCli(['recover', 'status', '--json'], { cwd }).stdout, /"state": ?"applied"/);
      } finally {
        fs.rmSync(cwd, { recursive: true, force: true });
      }
    });
});
