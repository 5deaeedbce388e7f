import fs from 'node:fs';
import path from 'node:path';
import { toChanges, toConfState } from '../../src/engine/disk/configurations.ts';
import { latestPosition, memberReport } from '../../src/engine/disk/member-report.ts';
import type { EntryDecoders } from '../../src/engine/disk/store.ts';
import { UnreadableError } from '../../src/engine/errors.ts';
import { countEntry, emptyLog, type MemberInfo } from '../../src/engine/model/member-report.ts';
import type { EntryDecoder, LogEntry, StoreReader } from '../../src/engine/model/reading.ts';
import { isFile } from '../../src/engine/system/file-source.ts';
import { readTextFile } from '../../src/engine/system/text-file.ts';

// A toy member has two files: its identity and hard state, and a log with one entry on each line, from index 1.
// A real reader would also stream the log, and report damage in findings instead of giving up.
export const STATE_FILE = 'toy.json';
export const LOG_FILE = 'log.jsonl';
const MAX_BYTES = 1 << 20;

export interface ToyState {
  cluster: string;
  member: string;
  term: number;
  commit: number;
}

/** An entry either writes a key, or lists the voters with their addresses. */
export interface ToyEntry {
  term: number;
  put?: string;
  voters?: Record<string, string>;
}

function parse<T>(text: string, file: string): T {
  try {
    return JSON.parse(text) as T;
  } catch {
    throw new UnreadableError(file, 'is not valid JSON');
  }
}

export function readState(directory: string): ToyState {
  return parse(readTextFile(path.join(directory, STATE_FILE), MAX_BYTES), STATE_FILE);
}

export function readLines(directory: string): string[] {
  return readTextFile(path.join(directory, LOG_FILE), MAX_BYTES).match(/.*\n/g) ?? [];
}

function readEntries(directory: string): (LogEntry & { members: MemberInfo[] })[] {
  let end = 0;
  return readLines(directory).map((line, at) => {
    const { term, voters } = parse<ToyEntry>(line, LOG_FILE);
    const data = Buffer.from(line);
    end += data.length;
    return {
      type: 'entry',
      index: at + 1,
      term,
      kind: voters === undefined ? 'command' : 'confChange',
      file: LOG_FILE,
      byteOffset: end - data.length,
      bytes: data.length,
      data,
      members: Object.entries(voters ?? {}).map(([id, address]) => ({
        id,
        name: id,
        addresses: [address],
        role: 'voter',
      })),
    };
  });
}

export const toyReader: StoreReader = {
  store: 'toy',
  detect: (directory) => isFile(path.join(directory, STATE_FILE)),
  read(directory) {
    const { cluster, member, term, commit } = readState(directory);
    const entries = readEntries(directory);
    const log = emptyLog(1);
    for (const entry of entries) countEntry(log, entry, entry.bytes);
    const history = entries
      .filter(({ kind }) => kind === 'confChange')
      .map((entry) => ({ ...entry, source: 'log' as const, effective: true }));
    const newest = history.at(-1);
    const report = memberReport({
      place: directory,
      mtimes: [fs.statSync(path.join(directory, LOG_FILE)).mtimeMs],
      store: 'toy',
      software: { name: 'toy', version: null },
      clusterId: cluster,
      memberId: member,
      name: member,
      hardState: { currentTerm: term, votedFor: null, commitIndex: commit },
      log,
      snapshots: [],
      lastEntry: latestPosition(log, null),
      commitFloor: commit,
      confState: newest === undefined ? null : toConfState(newest, commit),
      checked: 'structure',
      whyNotStartable: null,
    });
    return {
      report,
      findings: [],
      configurations: toChanges(history),
      records: ({ from = 1, to = Infinity } = {}) =>
        entries.filter(({ index }) => from <= index && index <= to).values(),
    };
  },
};

const decode: EntryDecoder = ({ data }) => {
  const { put, voters = {} } = JSON.parse(Buffer.from(data).toString()) as ToyEntry;
  return {
    op: put === undefined ? 'voters' : 'put',
    key: put ?? null,
    valueBytes: null,
    detail: Object.keys(voters).join(' '),
  };
};

export const toyDecoders: EntryDecoders = { byName: { toy: decode }, forMember: () => decode };
