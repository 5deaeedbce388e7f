import fs from 'node:fs/promises';
import path from 'node:path';
import type { RecoveryTarget } from '../../src/engine/disk/recovery-target.ts';
import { LOG_FILE, readLines, readState, STATE_FILE, type ToyEntry, toyReader } from './reader.ts';

/** Stored in the plan, so that `build` gives the same result every time. */
type ToyParameters = { keepTo: number; term: number; address: string };

/** Makes a cluster of one by appending a configuration, in a new term, that lists only the source. */
export const toyTarget: RecoveryTarget = {
  serves: () => true,

  async draft({ dataDir }, { keepTo, highestTerm, members, selfAddress }) {
    const { cluster, member } = readState(dataDir);
    const address = selfAddress ?? members.find(({ id }) => id === member)?.addresses[0] ?? '';
    const term = highestTerm + 1;
    const replace = async (file: string, line: string) => {
      const { size } = await fs.stat(path.join(dataDir, file));
      return { path: file, kind: 'replace' as const, bytesBefore: size, bytesAfter: null, lines: [line] };
    };
    return {
      kind: 'toy-append',
      changes: [
        await replace(STATE_FILE, `~ term   ${term}`),
        await replace(LOG_FILE, `+ entry  ${term}/${keepTo + 1} voters ${member}`),
      ],
      swap: { kind: 'files' },
      parameters: { keepTo, term, address } satisfies ToyParameters,
      outcome: {
        clusterId: cluster,
        memberId: member,
        generation: null,
        voters: [member],
        lastEntry: { term, index: keepTo + 1 },
        commitIndex: keepTo + 1,
        termAbove: term,
        revision: null,
        stateHash: null,
      },
      newClusterId: null,
      fences: members
        .filter(({ id }) => id !== member)
        .map(({ id, addresses }) => ({ member: id, id, addresses: [...addresses], action: 'keep it stopped' })),
      joins: [],
      notes: [],
      startHints: ['start it as usual'],
    };
  },

  async build({ dataDir, into, parameters }) {
    const { keepTo, term, address } = parameters as ToyParameters;
    const state = readState(dataDir);
    const entry: ToyEntry = { term, voters: { [state.member]: address } };
    const write = (file: string, text: string) =>
      fs.writeFile(path.join(into, file), text, { flag: 'wx', flush: true });
    await write(STATE_FILE, JSON.stringify({ ...state, term, commit: keepTo + 1 }));
    await write(LOG_FILE, `${readLines(dataDir).slice(0, keepTo).join('')}${JSON.stringify(entry)}\n`);
  },

  async check(directory, outcome) {
    const { confState, lastEntry } = toyReader.read(directory, {}).report;
    const voters = confState?.voters.join(' ') ?? 'none';
    return [
      { name: 'voters', ok: voters === outcome.voters.join(' '), detail: voters },
      { name: 'last entry', ok: lastEntry.index === outcome.lastEntry.index, detail: String(lastEntry.index) },
    ];
  },
};
