// Builds the reading and the evidence of a member in memory, from what a test states.
import { collectEvidence, type CollectOptions } from '../../../src/engine/cluster/pick/collect.ts';
import { compareDisks } from '../../../src/engine/cluster/pick/open-survey.ts';
import type { OperatorFacts } from '../../../src/engine/cluster/pick/facts.ts';
import type { PickOutcome } from '../../../src/engine/cluster/pick/pick-outcome.ts';
import { examine, type PickOptions } from '../../../src/engine/cluster/pick/pick.ts';
import type { Evidence } from '../../../src/engine/model/evidence.ts';
import { type Finding, finding } from '../../../src/engine/model/finding.ts';
import type { MemberReport } from '../../../src/engine/model/member-report.ts';
import type { LogEntry, MemberReading } from '../../../src/engine/model/reading.ts';
import { type Disk, disk } from '../workflows/recover/build.ts';

export interface Stated extends Partial<MemberReport>, Pick<Disk, 'configurations'> {
  /** By default, the whole log is known to be committed. */
  readonly commit?: number;
  readonly findings?: Finding[];
  readonly reading?: Partial<MemberReading>;
  readonly collect?: Partial<CollectOptions>;
  /** Changes single entries. Otherwise each one is the command of a client. */
  readonly entry?: (index: number) => Partial<LogEntry> | false;
}

export interface DescribedDisk {
  readonly evidence: Evidence;
  readonly reading: MemberReading;
  readonly place: null;
}

/**
 * A member of etcd, whose voters are A, B and C unless the test says otherwise.
 * @param log Runs such as `2:1-10 3:11-20x`. A letter gives the entries of a run another content.
 */
export function member(label: string, log: string, stated: Stated = {}): DescribedDisk {
  const { commit, configurations, findings = [], reading: more, collect, entry, ...report } = stated;
  const runs = Array.from(log.matchAll(/(\d+):(\d+)-(\d+)([a-z]?)/g), ([, term, first, last, branch]) => ({
    run: [Number(term), Number(first), Number(last)] as [number, number, number],
    branch,
  }));
  const known = disk({
    label,
    runs: runs.map(({ run }) => run),
    commit: commit ?? runs.at(-1)?.run[2] ?? 0,
    ...(configurations && { configurations }),
    report,
  });
  function* records({ from = 0, to = Infinity } = {}): Generator<LogEntry> {
    for (const { run, branch } of runs)
      for (let index = Math.max(run[1], from); index <= Math.min(run[2], to); index++) {
        const data = Buffer.from(`${run[0]}:${index}${branch}`);
        yield { type: 'entry', kind: 'command', index, term: run[0], data, bytes: 9, ...entry?.(index) } as LogEntry;
      }
  }
  const reading = { report: known.report, findings, configurations: known.configurations, records, ...more };
  return { reading, place: null, evidence: collectEvidence(reading, { tool: 'test', ...collect }) };
}

export function pickFrom(
  disks: readonly DescribedDisk[],
  facts: OperatorFacts = {},
  options: PickOptions = {},
): PickOutcome {
  const evidences = disks.map(({ evidence }) => evidence);
  return examine(evidences, facts, { pairs: compareDisks(disks), ...options });
}

export function listRules({ findings }: { readonly findings: readonly Finding[] }): string[] {
  return findings.filter(({ severity }) => severity !== 'info').map(({ rule }) => rule);
}

/** A database that has applied this entry. */
export function withState(appliedIndex: number, revision: number | null, hash: number | null = 7): Stated {
  return { appliedIndex, revisionAtEnd: revision, state: { revision, keys: 1, hash, bytes: 1 } };
}

export function snapshotAt(term: number, index: number, voters = ['A', 'B', 'C']): MemberReport['snapshots'][number] {
  return { file: `snap/${index}.snap`, term, index, bytes: 1, status: 'verified', confState: { voters, learners: [] } };
}

export function damageAt(fromIndex: number | null, toIndex: number | null, end?: [term: number, index: number]) {
  const tail = end === undefined ? null : { term: end[0], index: end[1] };
  return { file: 'wal/0.wal', byteOffset: 0, fromIndex, toIndex, tail };
}

export function voted(currentTerm: number, votedFor: string, commitIndex: number | null = null): Stated {
  return { hardState: { currentTerm, votedFor, commitIndex } };
}

export const UNSTARTABLE: Stated = { health: 'damaged', startable: { ok: false, reason: 'it is damaged' } };
export const STATE_LOST: Stated = { findings: [finding('db-unreadable', 'error', 'its db cannot be read')] };
export const RUNNING: Stated = { running: { pid: 7 } as never };
/** A store that records neither a cluster id nor a commit index. */
export const HASHICORP: Stated = {
  store: 'raft-boltdb',
  software: null,
  clusterId: null,
  hardState: { currentTerm: 2, votedFor: null, commitIndex: null },
};
