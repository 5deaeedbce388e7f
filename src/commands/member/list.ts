import { Flags } from '@oclif/core';
import { type Answer, type LiveAnswer, StreamCommand } from '../../cli/frame/base-command.ts';
import { durationFlag, FORMATS, choiceFlag } from '../../cli/flags/common.ts';
import { liveFlags, type OpenedCluster, withCluster, withStream } from '../../cli/cluster/live-command.ts';
import { nameCluster } from '../../cli/cluster/name-cluster.ts';
import { WatchMemory, memberListLines } from '../../cli/render/cluster.ts';
import { prometheusLines } from '../../cli/render/prometheus.ts';
import { endpointLines, withEndpoints } from '../../cli/render/endpoints.ts';
import { isTerminal } from '../../cli/frame/output.ts';
import { EXIT, type ExitCode, InspectorError, UsageError } from '../../engine/errors.ts';
import type { ClusterKind, LiveCluster } from '../../engine/live/cluster.ts';
import { productNamed } from '../../engine/products/index.ts';
import {
  certificateWarning,
  OTHER_MACHINE_FIX,
  UNEQUAL_SETTINGS_FIX,
  type MemberList as List,
  nameOf,
} from '../../engine/live/member-list.ts';
import { unreadFindings } from '../../engine/live/unread-endpoints.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { command, type Command, commandText, helpText } from '../../engine/model/command.ts';
import { sleep } from '../../engine/system/wait.ts';
import type { Naming } from '../../engine/workflows/doctor/cluster/next-steps.ts';
import { type EndpointRow, hostsOfMembers, isWorthShowing, lookAt } from '../../engine/cluster/endpoints.ts';
import { parseDuration } from '../../engine/model/measure-words.ts';
import { isRefused } from '../../engine/live/endpoint-state.ts';

/** `endpoints` is present if there is no leader, or the endpoints disagree. */
type ListData = List & { readonly endpoints?: readonly EndpointRow[] };

const loadNextSteps = () => import('../../engine/workflows/doctor/cluster/next-steps.ts');

const TIMEOUT_MS = 5000;
const WATCH_MS = 2000;
const SHORTEST_WATCH_MS = 200;

export default class MemberList extends StreamCommand<ListData | null> {
  static override summary = 'Show members, leader, lag and failure tolerance';
  static override description = `Shows the role and health of each member. A member counts as down if the leader has not
heard from it for 1.5 s. If there is no leader, a member counts as down when it does not answer. You get a warning if
the cluster cannot lose another member. If there is no leader or the endpoints disagree, a second table shows what each
server says about itself.

Consul, Nomad and Vault are slow to notice a failure. If one of their followers does not answer at a given endpoint,
the command waits up to 10 s until the leader hears from it. A --timeout below 15s may skip this wait.

--watch refreshes every 2 s, or at the interval that you give, as in --watch=500ms. --timeout then limits each
refresh, and the watch runs until q, Ctrl-C or --time-limit. When the output is a pipe, each refresh prints one line of
JSON.

Exits 3 if a member is down, 6 if there is no leader, and 11 if all members are up but one of the given endpoints could
not be read.`;
  static override examples = [
    '--host etcd-1,etcd-2,etcd-3',
    '--statefulset vault/vault --watch',
    '--endpoint etcd-1:2379 --format prom',
  ];
  static override commonFlags = ['host', 'statefulset', 'endpoint', 'watch', 'json'];
  static override flags = {
    watch: Flags.boolean({ summary: 'Refresh every 2 s; --watch=<duration> sets another interval' }),
    format: choiceFlag([...FORMATS, 'prom'], 'Output format (default table); prom is the Prometheus text format'),
    'time-limit': durationFlag({ summary: 'End the command after this long; a watch then exits 0' }),
    ...liveFlags,
  };
  protected override readonly stepwiseFlag = 'watch';

  protected async execute(): Promise<Answer<ListData | null>> {
    const everyMs = this.takeInterval();
    const { flags } = await this.parse(MemberList);
    const timeoutMs = this.globals.timeout ?? TIMEOUT_MS;
    if (flags.watch) {
      if (flags.format === 'prom')
        throw new UsageError(
          '--watch and --format prom cannot be combined',
          'Leave out --watch: Prometheus polls by itself',
        );
      this.stopAtTimeout();
      return withStream(flags, (cluster) => this.watching(cluster, everyMs, timeoutMs));
    }
    const work = async (opened: OpenedCluster): Promise<Answer<ListData>> => {
      const { cluster, connection } = opened;
      const naming = { connection, hasHosts: opened.hosts !== null };
      const look = await lookAt(cluster, opened, timeoutMs);
      const { list, rows } = look;
      if (list === null) {
        const { describeOutage } = await import('../../engine/workflows/doctor/cluster/outage.ts');
        const { nextWithoutList } = await loadNextSteps();
        throw withEndpoints(describeOutage(look.error, rows), rows, nextWithoutList(rows, naming));
      }
      await opened.compareHosts(list);
      const isShown = isWorthShowing(look);
      const isCounted = flags.format === 'prom' && list.machine === 'registry' && list.leader !== null;
      const registry = isCounted ? await cluster.registryCounts?.({ timeoutMs: timeoutMs / 2 }) : null;
      return {
        data: isShown ? { ...list, endpoints: rows } : list,
        findings: [...clusterFindings(list), ...deniedFindings(list, rows)].map((each) => ({
          ...each,
          fix: each.fix && nameCluster(each.fix, connection),
        })),
        exits: clusterExits(list),
        next: await nextAfter(list, cluster.kind, naming),
        screen: (style) =>
          flags.format === 'prom'
            ? prometheusLines(list, cluster.kind, registry)
            : [
                ...memberListLines(list, cluster.kind, style, { hosts: hostsOfMembers(list, opened) }),
                ...(isShown ? ['', ...endpointLines(rows, style)] : []),
              ],
      };
    };
    return withCluster(flags, work, { looks: true, showsHosts: true });
  }

  /** `--watch=500ms`: oclif has no flags with an optional value. */
  private takeInterval(): number {
    const at = this.argv.findIndex((word) => word.startsWith('--watch='));
    const word = this.argv[at];
    if (word === undefined) return WATCH_MS;
    const everyMs = parseDuration(word.slice('--watch='.length));
    if (everyMs < SHORTEST_WATCH_MS)
      throw new UsageError(`${word} is too frequent`, `The shortest is ${SHORTEST_WATCH_MS}ms`);
    this.argv[at] = '--watch';
    return everyMs;
  }

  private watching(cluster: LiveCluster, everyMs: number, timeoutMs: number): LiveAnswer {
    const { stopped } = this;
    const looks = async function* (): AsyncGenerator<{ at: Date; list: List | null; error: InspectorError | null }> {
      while (!stopped.aborted) {
        const startedAt = performance.now();
        try {
          yield { at: new Date(), list: await cluster.memberList({ timeoutMs }), error: null };
        } catch (error) {
          // A cluster that does not answer right now is what people watch for.
          if (!(error instanceof InspectorError) || error.exitCode !== EXIT.unreachable) throw error;
          yield { at: new Date(), list: null, error };
        }
        await sleep(Math.max(0, everyMs - (performance.now() - startedAt)), stopped);
      }
    };
    const watchKeys = (): (() => void) => onKey(() => this.stop());
    return {
      mode: 'redraw',
      rows: async function* () {
        for await (const { at, list, error } of looks())
          yield {
            at: at.toISOString(),
            ...(list ?? { error: { code: error?.code, message: error?.message } }),
            findings: list === null ? [] : clusterFindings(list),
          };
      },
      frames: async function* (style) {
        const memory = new WatchMemory(everyMs);
        const release = watchKeys();
        try {
          for await (const { at, list, error } of looks()) {
            memory.add(list, at.toTimeString().slice(0, 8));
            const head = style.dim(`every ${everyMs / 1000} s, q quits`.padEnd(60) + at.toTimeString().slice(0, 8));
            const body =
              list === null
                ? [`${style.bad('ERROR')}  ${error?.message ?? 'no member answered'}`]
                : memberListLines(list, cluster.kind, style, { watch: memory });
            yield [head, ...body];
          }
        } finally {
          release();
        }
      },
    };
  }
}

/** The problems that a member list shows. */
export function clusterFindings(list: List): Finding[] {
  const findings: Finding[] = [];
  if (list.leader === null)
    findings.push(
      finding('no-leader', 'error', 'there is no leader, so nothing can be written', {
        fix: 'Bring up a majority of the voters, and check that they reach each other',
      }),
    );
  for (const [at, alarm] of (list.alarms ?? []).entries())
    findings.push(
      finding('alarm', 'error', `alarm: ${alarm}`, {
        fix:
          list.alarmKinds?.[at] === 'no-space'
            ? `Writes are refused. To free space and end the alarm: ${commandText('doctor')}`
            : `Writes are refused. Compare the members before anything else: ${commandText('inspect fsck')}`,
      }),
    );
  for (const member of list.members.filter((member) => !member.healthy))
    findings.push(
      member.otherMachine === undefined
        ? finding('member-down', 'error', member.problem ?? 'it does not answer', {
            member: member.id,
            fix: 'Check that its process is running and can be reached',
          })
        : finding('other-machine', 'error', member.problem ?? '', { member: member.id, fix: OTHER_MACHINE_FIX }),
    );
  if (list.unequalStates !== undefined)
    findings.push(
      finding('states-differ', 'error', list.unequalStates, { fix: `Compare the members: ${commandText('doctor')}` }),
    );
  for (const setting of list.unequalSettings ?? [])
    findings.push(finding('settings-differ', 'warn', setting, { fix: UNEQUAL_SETTINGS_FIX }));
  for (const member of list.members) {
    const warning = certificateWarning(member);
    const fix = 'Replace its certificate and key; the member reloads them by itself';
    if (warning !== null) findings.push(finding('certificate-ends', 'warn', warning, { member: member.id, fix }));
  }
  if (list.members.every(({ healthy }) => healthy)) findings.push(...unreadFindings(list));
  if (list.leader !== null && list.failuresTolerated === 0)
    findings.push(
      finding('no-margin', 'warn', 'the cluster cannot lose another member', {
        fix: list.members.some((member) => !member.healthy)
          ? 'Bring back the members that are down, or replace them'
          : `Add members: ${helpText('member add')}`,
      }),
    );
  return findings;
}

/** While a member is down, its endpoint is not reported. One that answers and is of no use is, since that is the reason. */
function deniedFindings({ members, unreadEndpoints = [] }: List, rows: readonly EndpointRow[]): Finding[] {
  if (members.every(({ healthy }) => healthy)) return [];
  const denied = rows.flatMap(({ state, endpoint }) => (isRefused(state) || state === 'sealed' ? [endpoint] : []));
  return unreadFindings({ unreadEndpoints: unreadEndpoints.filter(({ endpoint }) => denied.includes(endpoint)) });
}

function clusterExits(list: List): ExitCode[] {
  if (list.leader === null) return [EXIT.unreachable];
  return list.unreadEndpoints === undefined ? [] : [EXIT.unverifiable];
}

async function nextAfter(list: List, kind: ClusterKind, naming: Naming): Promise<Command[]> {
  const { connection } = naming;
  if (list.leader === null) {
    const isAnyDown = list.members.some(({ healthy }) => !healthy);
    const recover = isAnyDown ? (await loadNextSteps()).recoverMembers(list, naming) : [];
    return [...recover, command('doctor', [], connection)];
  }
  if (list.unequalStates !== undefined) return [command('doctor', [], connection)];
  if (productNamed(kind).membership.joinsByItself) return [];
  const learner = list.members.find((member) => member.role === 'learner' && member.healthy);
  return learner === undefined ? [] : [command('member promote', [nameOf(list, learner.id)], connection)];
}

/** Calls `quit` on q and Ctrl-C. Returns the function that releases the keyboard. */
function onKey(quit: () => void): () => void {
  if (!isTerminal(0)) return () => undefined;
  const { stdin } = process;
  const onData = (keys: Buffer): void => {
    if (keys.includes('q') || keys.includes(3)) quit();
  };
  stdin.setRawMode(true);
  stdin.resume();
  stdin.on('data', onData);
  return () => {
    stdin.off('data', onData);
    stdin.setRawMode(false);
    stdin.pause();
  };
}
