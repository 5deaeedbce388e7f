import type { LiveMember, MemberList } from '../../engine/live/member-list.ts';
import { REGISTRY_GAUGES, type RegistryCounts } from '../../engine/model/registry-counts.ts';
import { escapeControl } from '../frame/escape.ts';
import type { Lines } from './style.ts';

type Value = number | boolean | null;
type Sample = readonly [labels: Readonly<Record<string, string>>, value: Value];

/** `member list --format prom`: the Prometheus text format, version 0.0.4. Unknown values have no sample. */
export function* prometheusLines(
  { members, ...list }: MemberList,
  kind: string,
  registry: RegistryCounts | null = null,
): Lines {
  const cluster = { cluster: list.clusterId, kind };
  const metrics: [name: string, help: string, value: Value | ((member: LiveMember) => Value)][] = [
    ['has_leader', 'Whether the cluster has a leader.', list.leader !== null],
    ['term', 'Current term.', list.term],
    ['commit_index', 'Highest entry that is known to be committed.', list.commitIndex],
    ['voters', 'Voting members.', members.filter((member) => member.role === 'voter').length],
    ['quorum', 'Voters that make a majority.', list.quorum],
    ['failures_tolerated', 'Voters that may still fail.', list.failuresTolerated],
    ['change_pending', 'Whether a membership change is not committed yet.', list.pendingChange !== null],
    ['member_up', 'Whether the member answers.', (member) => member.healthy],
    ['member_is_leader', 'Whether the member leads.', (member) => member.isLeader],
    ['member_match_index', 'Highest entry known to be on its disk.', (member) => member.matchIndex],
    ['member_lag_entries', 'Entries behind the commit index.', (member) => member.lag],
    ['member_last_contact_seconds', 'Time since the leader last heard from the member.', secondsSince],
  ];
  for (const [name, help, value] of metrics) {
    const samples: Sample[] =
      typeof value === 'function'
        ? members.map((member) => [
            { ...cluster, member: member.id, name: member.name, role: member.role },
            value(member),
          ])
        : [[cluster, value]];
    yield* gaugeLines(`raft_inspector_${name}`, help, samples);
  }
  if (registry === null) return;
  for (const { field, name, help } of REGISTRY_GAUGES) {
    const value = registry[field];
    const samples: Sample[] =
      typeof value === 'number'
        ? [[cluster, value]]
        : Object.entries(value).map(([status, checks]) => [{ status, ...cluster }, checks]);
    yield* gaugeLines(name, help, samples);
  }
}

export function* gaugeLines(name: string, help: string, samples: readonly Sample[]): Lines {
  const known = samples.filter(([, sample]) => sample !== null);
  if (known.length > 0) yield* [`# HELP ${name} ${help}`, `# TYPE ${name} gauge`];
  for (const [labels, sample] of known) {
    const pairs = Object.entries(labels).map(([key, text]) => `${key}="${escapeLabel(text)}"`);
    yield `${name}{${pairs.join(',')}} ${Number(sample)}`;
  }
}

function secondsSince({ lastContactMs }: LiveMember): number | null {
  return lastContactMs === null ? null : lastContactMs / 1000;
}

/**
 * The format has only three escapes, and parsers reject the whole file for any other. Other characters that are unsafe
 * on a terminal are therefore spelled out first, as ordinary text of the label.
 */
function escapeLabel(text: string): string {
  const safe = text.split('\n').map(escapeControl).join('\n');
  return safe.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}
