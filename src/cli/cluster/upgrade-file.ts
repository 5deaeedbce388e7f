import { RefusedError, UsageError, EXIT } from '../../engine/errors.ts';
import type { LiveCluster } from '../../engine/live/cluster.ts';
import { type MemberList, memberOf } from '../../engine/live/member-list.ts';
import { writeNewFile } from '../../engine/operations/install/case/case-directory.ts';
import { readTextFile } from '../../engine/system/text-file.ts';
import { parseTypedYaml } from '../../engine/system/typed-yaml.ts';
import { withBoundedAliases } from '../../engine/system/yaml-aliases.ts';
import { isPlannedOnHosts, UPGRADE_PLAN, type UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { liveFlags, type LiveFlagValues, profileOf, namesHosts } from './live-flags.ts';
import { givenFlags, withJoinedLists } from '../flags/common.ts';
import { hostFlags } from '../flags/hosts.ts';
import { toYaml } from '../frame/serialize.ts';
import { type Command, commandText, type ConnectionFlags, placeholder } from '../../engine/model/command.ts';
import { unreadFindings } from '../../engine/live/unread-endpoints.ts';
import { finding, type Finding } from '../../engine/model/finding.ts';
import type { UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import type { Answer } from '../frame/base-command.ts';
import { upgradeReportLines } from '../render/upgrade.ts';
import { printable } from '../../engine/model/control-characters.ts';
import { showList } from '../../engine/model/measure-words.ts';
import { pathExists } from '../../engine/system/permission.ts';
import { recordedPlan } from '../../engine/workflows/upgrade/upgrade-record.ts';
import { recordsOf } from './changes.ts';
import { withCluster } from './live-command.ts';

const MAX_PLAN_BYTES = 1024 * 1024;
const LIST_MS = 10_000;

/** Writes a plan for people to read: YAML, or JSON where the name ends so. @throws {UsageError} When the file exists. */
export async function writeUpgradePlan(file: string, plan: UpgradePlan): Promise<void> {
  const text = file.endsWith('.json')
    ? `${JSON.stringify(plan, null, 2)}\n`
    : `# A rolling upgrade. Look at it, then: ${commandText('upgrade run', [placeholder('this file')], { execute: true })}\n${await toYaml(plan)}`;
  writeNewFile(file, text);
}

/** @throws {UsageError} When the file is not a valid plan; names the wrong field. */
export async function readUpgradePlan(file: string): Promise<UpgradePlan> {
  const text = readTextFile(file, MAX_PLAN_BYTES);
  if (text.trim() === '') throw new UsageError(`${file} is empty`, `Make it again: ${commandText('upgrade plan')}`);
  const { load } = await import('js-yaml');
  let value: unknown;
  try {
    value = withBoundedAliases(parseTypedYaml(text, load).value);
  } catch (cause) {
    const [reason = ''] = (cause as Error).message.split('\n');
    throw new UsageError(`${file} is not YAML: ${reason}`, `Make it again: ${commandText('upgrade plan')}`, { cause });
  }
  const parsed = UPGRADE_PLAN.safeParse(value);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const where = issue?.path.join('.') ?? '';
  throw new UsageError(
    `${file} is not an upgrade plan: ${where === '' ? '' : `${where}: `}${issue?.message ?? 'unknown format'}`,
    `Make one: ${commandText('upgrade plan', [], { to: placeholder('version'), endpoint: placeholder('host:port') })}`,
  );
}

/**
 * Returns the file with the plan of the unfinished upgrade that is recorded with a cluster. It is written into the
 * working directory, unless an earlier command has done that.
 * @throws {UsageError} If there is none, or if it has a restart command.
 */
export async function fetchUpgradePlan(flags: LiveFlagValues): Promise<string> {
  if (Object.keys(givenFlags(liveFlags, flags)).length === 0)
    throw new UsageError(
      'no plan given',
      'Name the file that upgrade plan wrote. To continue an unfinished upgrade without it, name the hosts',
    );
  return withCluster(flags, async (opened) => {
    const list = opened.hosts === null ? await opened.cluster.memberList({ timeoutMs: LIST_MS }) : null;
    const record = (await recordsOf(opened, list)).found.upgrade;
    if (record === undefined)
      throw new UsageError(
        'no plan is given, and no upgrade is recorded with this cluster',
        `Make one: ${commandText('upgrade plan', [], { to: placeholder('version'), ...opened.connection })}`,
      );
    const plan = recordedPlan(record);
    const file = plan && `upgrade-${plan.planId.slice(0, 8).replaceAll(/\W/g, '')}.yaml`;
    if (file !== null && pathExists(file)) return file;
    if (!record.isOpen)
      throw new UsageError(
        'no plan is given, and the last upgrade of this cluster is finished',
        `Make one: ${commandText('upgrade plan', [], { to: placeholder('version'), ...opened.connection })}`,
      );
    if (plan === null || file === null)
      throw new UsageError(
        'the unfinished upgrade has a restart command, which is not recorded with the cluster',
        `Name a copy of its plan. ${printable(showList(record.operators))} began it`,
      );
    await writeUpgradePlan(file, plan);
    return file;
  });
}

/** How to connect: flags typed now override those in the plan. So do hosts for its endpoints, and the reverse. */
export async function planConnection(plan: UpgradePlan, given: LiveFlagValues): Promise<LiveFlagValues> {
  const typed = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const profile = given.profile === undefined ? null : await profileOf(given, process.env);
  const hasHosts = namesHosts(given) || (namesHosts(profile) && given.endpoint === undefined);
  const leavesHosts = given.endpoint !== undefined && isPlannedOnHosts(plan);
  const replaced = hasHosts
    ? ['endpoint', ...(namesHosts(given) ? ['host', 'container', 'statefulset'] : [])]
    : leavesHosts
      ? Object.keys(hostFlags)
      : [];
  const kept = Object.entries(plan.connection).filter(([name]) => !replaced.includes(name));
  return { ...Object.fromEntries(kept), ...typed } as LiveFlagValues;
}

/** The connection flags that were typed with the plan, which suggested commands have to repeat. */
export function typedConnection(given: LiveFlagValues): ConnectionFlags {
  return givenFlags(liveFlags, withJoinedLists(given));
}

/** @throws {RefusedError} `wrong-cluster`. */
export function refuseOtherCluster(
  { kind, clusterId, members }: UpgradePlan,
  list: MemberList,
  cluster: LiveCluster,
): void {
  const wrong = (message: string) => new RefusedError('wrong-cluster', message, 'Check the endpoints, or plan again');
  if (cluster.kind !== kind) throw wrong(`a cluster of ${cluster.kind} answers; the plan is for ${kind}`);
  // The kind stands in for the name of a cluster that a token may not read. Its members then identify it.
  const isUnnamed = [clusterId, list.clusterId].includes(kind);
  if (isUnnamed && members.some(({ id }) => memberOf(list, id) !== undefined)) return;
  if (list.clusterId !== clusterId) throw wrong(`cluster ${list.clusterId} answers; the plan is for ${clusterId}`);
}

/**
 * Where an upgrade stands, with exit 11 if it is over and could not be verified.
 * @param list Null if the cluster did not answer at the end.
 */
export function upgradeAnswer(
  report: UpgradeReport,
  plan: UpgradePlan,
  list: MemberList | null,
  next: Command[],
  { hasHosts, connection = {} }: { hasHosts: boolean; connection?: ConnectionFlags },
): Answer<UpgradeReport> {
  const shown: UpgradeReport = list === null && report.state === 'done' ? { ...report, state: 'unverified' } : report;
  const findings = [...unobserved(shown), ...(list === null ? [unanswered(connection)] : unreadFindings(list))];
  return {
    data: shown,
    findings,
    next,
    exits: shown.state === 'unverified' ? [EXIT.unverifiable] : [],
    screen: (style) => upgradeReportLines(shown, plan, style, { findings, hasHosts }),
  };
}

function unobserved({ members }: UpgradeReport): Finding[] {
  return members
    .filter(({ isUnverified }) => isUnverified === true)
    .map(({ name }) =>
      finding('restart-unobserved', 'warn', `${name} is healthy, but its restart could not be observed from here`, {
        member: name,
        fix: 'Check on its host when its process started',
      }),
    );
}

function unanswered(connection: ConnectionFlags): Finding {
  return finding('cluster-unread', 'warn', 'the cluster did not answer after the last restart', {
    fix: `Check it with ${commandText('member list', [], connection)}`,
  });
}
