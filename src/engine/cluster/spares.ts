// Whether servers may take the copy of a restore drill.
import { RefusedError } from '../errors.ts';
import { showList } from '../model/measure-words.ts';
import { type ListedMember, provenMember } from './identify.ts';
import type { DiskFacts } from './situation/facts.ts';
import { isBlank } from './situation/judge.ts';
import { answersAsMember, type HostFacts, provenCluster } from './view.ts';

export interface SpareFacts {
  readonly host: HostFacts;
  /** Null if it has no files, or if its server has already shown client data. */
  readonly disk: (DiskFacts & { readonly isUnwritten: boolean }) | null;
}

/** `blank` is what a server writes by itself. `unknown` may be anything. */
export type Holding = 'nothing' | 'blank' | 'client-data' | 'unknown';

export function showsClientData(host: HostFacts): boolean {
  return (provenCluster(host)?.contents?.revision ?? 0) > 1;
}

export function judgeHolding({ host, disk }: SpareFacts): Holding {
  if (showsClientData(host)) return 'client-data';
  if (disk === null) {
    // A server creates files before it answers, so one that runs without them keeps its data elsewhere.
    const isIdle = !host.isRunning || (host.cluster.isKnown && !answersAsMember(host));
    return host.files.isKnown && !host.files.value && isIdle ? 'nothing' : 'unknown';
  }
  if (isBlank(disk) || disk.isUnwritten || hasOnlyRestarted(disk)) return 'blank';
  return disk.evidence.report.health === 'unreadable' ? 'unknown' : 'client-data';
}

/**
 * Each drill restarts an empty cluster, and each term then gets an entry for its election and for every member that
 * announces itself. More entries than that may be writes that no revision counts, such as those of etcd's v2 API.
 */
function hasOnlyRestarted({ evidence: { report }, fault }: DiskFacts): boolean {
  const { lastEntry, confState, revisionAtEnd = null } = report;
  const ownEntries = (lastEntry.term + 1) * ((confState?.members.length ?? 0) + 2);
  return fault === null && revisionAtEnd !== null && revisionAtEnd <= 1 && lastEntry.index <= ownEntries;
}

function listMembers({ host, disk }: SpareFacts): ListedMember[] {
  return [...(provenCluster(host)?.list.members ?? []), ...(disk?.evidence.report.confState?.members ?? [])];
}

/** The members that a target knows, and that are on none of the targets. */
function findStrangers(spare: SpareFacts, all: readonly SpareFacts[]): ListedMember[] {
  return listMembers(spare).filter(
    (member) =>
      !all.some(({ host, disk }) => {
        const storedId = disk?.evidence.report.memberId ?? null;
        return provenMember([member], { identity: host.identity, state: host.state, storedId }) !== undefined;
      }),
  );
}

const NAME_SPARES = 'Nothing was changed. Name spare servers that are installed and configured, and have no data';

export function refuseUsedSpares(spares: readonly SpareFacts[], hint = NAME_SPARES): RefusedError | null {
  const having = (wanted: Holding): string[] =>
    spares.filter((spare) => judgeHolding(spare) === wanted).map(({ host }) => host.name);
  const [used, unknown] = [having('client-data'), having('unknown')];
  if (used.length > 0)
    return new RefusedError('target-in-use', `there is data on ${showList(used)} that clients may have written`, hint);
  if (unknown.length === 0) return null;
  const reason = `the data on ${showList(unknown)} cannot be read, so it may be that of a cluster in use`;
  return new RefusedError('target-in-use', reason, hint);
}

/**
 * Returns why these servers are no spares, or null.
 * @param mayHaveFounded Whether an empty cluster of just these servers is accepted.
 */
export function refuseSpares(spares: readonly SpareFacts[], mayHaveFounded: boolean): RefusedError | null {
  const used = refuseUsedSpares(spares);
  if (used !== null) return used;
  for (const spare of spares) {
    const others = [...new Set(findStrangers(spare, spares).map(({ name, id }) => name || id))];
    if (others.length > 0)
      return new RefusedError(
        'target-in-use',
        `${spare.host.name} is a member of a cluster with ${showList(others)}`,
        NAME_SPARES,
      );
  }
  const founders = spares.filter((spare) => listMembers(spare).length > 0).map(({ host }) => host.name);
  if (founders.length === 0 || mayHaveFounded) return null;
  return new RefusedError(
    'empty-cluster',
    `there is a cluster on ${showList(founders)}, although no client has written to it yet`,
    'Nothing was changed. If these servers are spares that have only been started, add --override empty-cluster',
  );
}
