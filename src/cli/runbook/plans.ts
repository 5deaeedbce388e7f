import fs from 'node:fs';
import crypto from 'node:crypto';
import os from 'node:os';
import { UsageError } from '../../engine/errors.ts';
import { readTextFile } from '../../engine/system/text-file.ts';
import { productNamed } from '../../engine/products/index.ts';
import { checkPeerAddress, startCommand } from '../../engine/operations/members/join-settings.ts';
import { listMembers, type LiveMember, type MemberList, memberNamed, nameOf } from '../../engine/live/member-list.ts';
import { type MembershipRequest, planMembership } from '../../engine/operations/members/plan.ts';
import { canBeAsked, ownApi } from '../../engine/operations/install/plan/plan-product.ts';
import { withoutCredentials } from '../../engine/model/secrets.ts';
import { refuseCredentials } from '../cluster/client-environment.ts';
import { recoveryRunbook } from '../../engine/workflows/runbook/recovery-runbook.ts';
import { replaceRunbook } from '../../engine/workflows/runbook/replace-runbook.ts';
import { type Blank, blank, type Runbook, blanksIn, plainIntro } from '../../engine/workflows/runbook/runbook.ts';
import { upgradeRunbook } from '../../engine/workflows/runbook/upgrade-runbook.ts';
import { madeAt } from '../../engine/workflows/runbook/words.ts';
import { reachedWith } from '../recover/after-apply.ts';
import { shortId } from '../frame/change-command.ts';
import { withCluster, type LiveFlagValues, liveFlags, type OpenedCluster } from '../cluster/live-command.ts';
import { profileOf } from '../cluster/live-flags.ts';
import { lastingEndpoints, lastingFlags } from '../cluster/lasting-connection.ts';
import { resolveAddress, checkMemberId } from '../flags/member.ts';
import { isPlannedOnHosts } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { command, commandText, type ConnectionFlags, placeholder, unquoted } from '../../engine/model/command.ts';
import { givenFlags } from '../flags/common.ts';
import type { PlanName } from '../../engine/operations/install/plan/commands.ts';
import { plainText } from '../../engine/model/markdown-text.ts';
import { renderMarkdown } from '../../engine/workflows/runbook/markdown.ts';
import { renderScript } from '../../engine/workflows/runbook/shell-script.ts';
import { toYaml } from '../frame/serialize.ts';
import type { RecoveryPlan } from '../../engine/model/plan-schema.ts';
import { settingsFor } from '../../engine/workflows/membership/plan-change.ts';
import { readUpgradePlan } from '../../engine/workflows/upgrade/find-upgrade.ts';

export type RunbookFormat = 'md' | 'sh' | 'yaml';

const BY_ENDING: Readonly<Record<string, RunbookFormat>> = {
  md: 'md',
  markdown: 'md',
  sh: 'sh',
  yaml: 'yaml',
  yml: 'yaml',
};

/** The format that `--format` asks for, otherwise the one for the file extension, otherwise Markdown. */
export function runbookFormat(asked: string | undefined, file: string | undefined): RunbookFormat {
  const ending = BY_ENDING[/\.([a-z]+)$/i.exec(file ?? '')?.[1]?.toLowerCase() ?? ''];
  const format = asked === 'md' || asked === 'sh' || asked === 'yaml' ? asked : undefined;
  if (format !== undefined && ending !== undefined && format !== ending)
    throw new UsageError(
      `--format ${format} does not fit the file name ${file ?? ''}`,
      'Leave out --format: the file extension sets the format',
    );
  return format ?? ending ?? 'md';
}

/** A runbook as text. Programs run their commands in this directory, wherever they are started. */
export async function runbookText(runbook: Runbook, format: RunbookFormat): Promise<string> {
  const directory = process.cwd();
  if (format === 'md') return renderMarkdown(runbook, { host: os.hostname(), directory });
  if (format === 'sh') return renderScript(runbook, { directory });
  const { toRunbookFile } = await import('../../engine/workflows/runbook/runbook-file.ts');
  const blanks = blanksIn(runbook);
  const head = [
    `Runbook: ${plainText(runbook.title)}`,
    '',
    ...plainIntro(runbook),
    `Look at it with: ${commandText('runbook run', [placeholder('this file')])}. It acts with --execute.`,
    ...(blanks.length === 0
      ? []
      : ['', 'Fill in under values:', ...blanks.map(({ name, what }) => `  ${name}: ${what}`)]),
  ];
  const comments = head
    .join('\n')
    .replaceAll(/\n{3,}/g, '\n\n')
    .split('\n');
  const body = await toYaml(toRunbookFile(runbook, { id: crypto.randomUUID(), directory }), { folds: false });
  return `${comments.map((line) => `# ${line}`.trimEnd()).join('\n')}\n${body}`;
}

const MAX_PLAN_BYTES = 1024 * 1024;
/** Pages show where the product listens as it is installed. */
const endpointOf = (plan: RecoveryPlan): Blank =>
  blank('ENDPOINT', ownApi(plan) ?? '<host:port>', 'where the recovered member takes clients, as host:port or URL');
/** What {@link reachedWith} leaves open. */
const CERTIFICATES = [
  blank('CACERT', '<CA certificate file>', 'CA certificate file'),
  blank('CERT', '<client certificate file>', 'client certificate file'),
  blank('KEY', '<its key file>', 'key file of that certificate'),
];

/** Whether a word names a file that `upgrade plan` wrote. @throws {UsageError} When it names a runbook. */
export function isUpgradePlan(word: string | undefined): word is string {
  const stat = word === undefined ? undefined : fs.statSync(word, { throwIfNoEntry: false });
  if (word === undefined || stat?.isFile() !== true || stat.size > MAX_PLAN_BYTES) return false;
  const format = /^\s*"?format"?: ?"?raft-inspector\/(\w+)\//m.exec(readTextFile(word, MAX_PLAN_BYTES))?.[1];
  if (format === 'runbook')
    throw new UsageError(`${word} is a runbook already`, 'Look at it, and run it', {
      next: [command('runbook run', [word])],
    });
  return format === 'upgrade';
}

/** @param flags Flags typed now override those in the plan. */
export async function runbookOfUpgrade(
  file: string,
  flags: LiveFlagValues,
  unsealCommand?: string,
): Promise<{ planId: string; runbook: Runbook }> {
  for (const endpoint of flags.endpoint ?? []) refuseCredentials(endpoint);
  const plan = await readUpgradePlan(file);
  const given = Object.keys(givenFlags(liveFlags, flags)).length === 0 ? (plan.connection as LiveFlagValues) : flags;
  const endpoint = given.endpoint === undefined ? undefined : [[given.endpoint].flat().join(',')];
  if (unsealCommand !== undefined && (plan.hookRestart !== null || !isPlannedOnHosts(plan)))
    throw new UsageError(
      '--unseal-command is for members that are restarted through their services',
      'Plan with --host, or unseal in the restart command',
    );
  const runbook = upgradeRunbook(plan, {
    file,
    unsealCommand,
    connection: givenFlags(liveFlags, { ...given, endpoint }),
    confirm: shortId(plan.clusterId),
    made: madeAt(new Date()),
  });
  return { planId: plan.planId, runbook };
}

export async function runbookOfRecovery(
  plan: RecoveryPlan,
  name: PlanName,
  flags: LiveFlagValues,
  start: string | undefined,
): Promise<Runbook> {
  for (const endpoint of flags.endpoint ?? []) refuseCredentials(endpoint);
  const typed = givenFlags(liveFlags, flags);
  const isTyped = Object.keys(typed).length > 0;
  const reached = isTyped ? typed : await reachedBy(plan, name);
  const lab = reached?.lab;
  const isKnown = isTyped || (plan.connection?.endpoints.length ?? 0) > 0;
  const blanks = isKnown ? [] : [endpointOf(plan), ...CERTIFICATES];
  return recoveryRunbook(plan, {
    plan: name,
    confirm: shortId(plan.cluster.clusterId ?? plan.planId),
    made: madeAt(new Date()),
    connection: reached === null ? null : withVariables(reached, blanks),
    blanks,
    isLab: lab !== undefined,
    start: start ?? (typeof lab === 'string' ? startInLab(lab) : undefined),
  });
}

/** Replaces each placeholder with the shell variable that the operator fills in. */
function withVariables(connection: ConnectionFlags, blanks: readonly Blank[]): ConnectionFlags {
  const entries = Object.entries(connection).map(([name, value]) => {
    const variable = blanks.find(({ shown }) => shown === value)?.typed;
    return [name, variable === undefined ? value : unquoted(variable)];
  });
  return Object.fromEntries(entries) as ConnectionFlags;
}

/** A practice cluster starts its members itself. */
function startInLab(directory: string): string {
  return commandText('lab start', [unquoted('"$RAFT_INSPECTOR_MEMBER"')], { dir: directory });
}

/**
 * The flags of live commands: what the plan carries or its data tell, else a place to fill in; null where none speaks
 * to such clusters.
 */
async function reachedBy(plan: RecoveryPlan, name: PlanName): Promise<ConnectionFlags | null> {
  const { connection } = plan;
  if (!canBeAsked(plan)) return null;
  if (connection === null || connection.endpoints.length === 0)
    return (await reachedWith(plan, name)) ?? { endpoint: endpointOf(plan).shown };
  const { endpoints, cacert, cert, key } = connection;
  return { endpoint: endpoints.map(withoutCredentials), cacert, cert, key };
}

export interface ReplaceFlags extends LiveFlagValues {
  readonly replace: string;
  readonly by?: string | undefined;
  readonly address?: string | undefined;
  readonly 'hook-start'?: string | undefined;
}

/** Asks the cluster who is there, and plans the change as `member replace` does; changes nothing. */
export function runbookOfReplacement(flags: ReplaceFlags, timeoutMs: number): Promise<Runbook> {
  const work = async (opened: OpenedCluster): Promise<Runbook> => {
    const { kind } = opened.cluster;
    const list = await opened.cluster.memberList({ timeoutMs });
    const old = memberNamed(list, flags.replace);
    if (old === undefined) throw new UsageError(`${flags.replace} is not a member of this cluster`, listMembers(list));
    const name = checkMemberId(flags.by ?? sameName(old, list, productNamed(kind).membership.assignsIds), kind);
    const isInPlace = name === nameOf(list, old.id);
    const given = flags.address ?? (isInPlace ? old.addresses[0] : undefined);
    const address = checkPeerAddress(kind, await resolveAddress(name, given, flags.lab));
    const request: MembershipRequest = { kind: 'replace', old: isInPlace ? name : old.id, id: name, name, address };
    const start =
      flags.lab === undefined ? startCommand(kind, settingsFor(request, list, kind), name, list.machine) : [];
    return replaceRunbook(
      { kind, list, old, name, address, start, plan: planMembership(request, list, kind) },
      {
        ...(await wordsWithout(old, list, opened, flags)),
        confirm: shortId(list.clusterId),
        made: madeAt(new Date()),
        start: flags['hook-start'] ?? (flags.lab === undefined ? undefined : startInLab(flags.lab)),
      },
    );
  };
  return withCluster(flags, work, { looks: true });
}

/** A machine that was set up anew comes back under its old name. @throws {UsageError} Where it cannot. */
function sameName(old: LiveMember, list: MemberList, assignsIds: boolean): string {
  const name = nameOf(list, old.id);
  if (assignsIds && !old.healthy) return name;
  throw new UsageError(
    `no name given for the member that replaces ${name}`,
    `${assignsIds ? `${name} is up, so its successor` : 'An id is never used twice: the new member'} needs another ` +
      'one: --by <name> --address <where the others reach it>',
  );
}

/** How the cluster is reached while the old member leaves: never through it, and from every host. */
async function wordsWithout(
  old: LiveMember,
  list: MemberList,
  opened: OpenedCluster,
  flags: LiveFlagValues,
): Promise<{ connection: ConnectionFlags; blanks: Blank[] }> {
  if (flags.lab !== undefined || opened.hosts !== null) return { connection: opened.connection, blanks: [] };
  const { kind } = opened.cluster;
  const lasting = lastingFlags(flags, kind, await profileOf(flags, process.env));
  const stays = lastingEndpoints(list, kind, opened.endpoints, old.id);
  const isSame = stays.length === opened.endpoints.length && stays.every((one) => opened.endpoints.includes(one));
  // A profile says the same, shorter.
  const isNamed = isSame && lasting.profile !== undefined && flags.endpoint === undefined;
  const endpoint = isNamed || stays.length === 0 ? undefined : [stays.join(',')];
  const connection = givenFlags(liveFlags, { ...lasting, endpoint, 'cluster-kind': kind });
  if (stays.length > 0) return { connection, blanks: [] };
  const others = list.members.filter(({ id, healthy }) => healthy && id !== old.id).map(({ id }) => nameOf(list, id));
  const those = others.join(' or ') || 'another member';
  const here = opened.endpoints[0] ?? '';
  const other = blank('ENDPOINT', `<endpoint of ${those}>`, `where ${those} takes clients; on its own host ${here}`);
  return { connection: { endpoint: unquoted(other.typed), ...connection }, blanks: [other] };
}
