import path from 'node:path';
import type { Finding } from '../engine/model/finding.ts';
import { keptAlarmFindings } from '../engine/model/kept-alarms.ts';
import { kubernetesFindings, kubernetesSteps } from '../engine/model/kubernetes.ts';
import { oldMembersOf } from '../engine/model/old-members.ts';
import {
  canBeAsked,
  keepsVoters,
  liveKind,
  ownApi,
  ownTools,
  type RecoveryPlan,
  shortPlanId,
  startHints,
} from '../engine/model/plan.ts';
import { isLoopback } from '../engine/raft/node/config-schema.ts';
import { etcdClientAddresses } from '../engine/workflows/recover/apply/others.ts';
import { isArchive } from '../engine/workflows/recover/apply/workplace.ts';
import { earlierBumpFindings } from '../engine/products/etcd/recover/earlier-bump.ts';
import { separateLogFlags } from '../engine/products/etcd/recover/layout.ts';
import { isLabMember } from './apply-consent.ts';
import { isNamedIn } from './client-environment.ts';
import { quote, toolCommand } from './quote.ts';
import { manualLines, warningLines } from './render/manual-steps.ts';
import { paragraphs } from './render/screen.ts';
import type { Lines, Style } from './render/style.ts';
import { listOf } from './render/words.ts';

/** Where etcd serves its clients by default. */
const ETCD_CLIENT_PORT = 2379;

/**
 * The command that checks the running result; null if no adapter knows such clusters. `words` name the plan.
 * @param dataDir Where the result lies: it holds the member's own client URL.
 */
export function verifyCommand(
  plan: RecoveryPlan,
  words: readonly string[],
  dataDir: string | null = plan.dataDir,
  env: NodeJS.ProcessEnv = process.env,
): string | null {
  if (!canBeAsked(plan)) return null;
  return toolCommand('recover verify', ...words, ...(labOf(plan) ?? connectionWords(plan, dataDir, env)));
}

/**
 * The flags that reach the running result, where the plan or its data say so. Null where they do not: a program acts on
 * what it connects to, so nothing is guessed for it.
 */
export function reachedWith(plan: RecoveryPlan): string[] | null {
  const lab = labOf(plan);
  if (lab !== null) return lab;
  if (plan.store === 'etcd' && etcdClientUrl(plan, plan.dataDir) === undefined) return null;
  if (ownApi(plan) !== null) return null;
  const words = connectionWords(plan, plan.dataDir, {});
  return words.includes('--endpoint') ? words : null;
}

/** The whole command that undoes a plan. `words` name the plan; without one, undo only lists plans. */
export function undoCommand(plan: RecoveryPlan, words: readonly string[]): string {
  const isNamed = words[0]?.startsWith('--') === false;
  return toolCommand('recover undo', ...(isNamed ? [] : [shortPlanId(plan)]), ...words);
}

/** After an undo the data is as before: pick again. */
export function pickAgain(dataDir: string | null): string[] {
  return dataDir === null ? [] : [toolCommand('recover pick', dataDir, '--explain')];
}

/**
 * How to start the server: the command of the practice cluster, else the target's hint, if it has one.
 * @param into The new directory or archive, if the result was built elsewhere: a server started as usual takes the old
 * data.
 */
export function startWords(plan: RecoveryPlan, into: string | null = null): string[] {
  const lab = labOf(plan)?.[1];
  if (lab !== undefined && plan.dataDir !== null && into === null)
    return [toolCommand('lab start', path.basename(plan.dataDir), '--dir', lab)];
  const [how] = startHints(plan);
  if (into === null) return how === undefined ? [] : [how];
  const flags = separateLogFlags(plan.files, isArchive(into) ? '<that directory>' : into);
  const usual = isArchive(into) ? 'on that directory' : `with ${dataWords(plan)} ${quote(into)}`;
  const where = flags === null ? usual : `with ${flags.map((word) => quote(word)).join(' ')}`;
  return [
    ...(isArchive(into) ? [`unpack ${quote(into)} into a new directory`] : []),
    how === undefined ? `start it ${where}` : `${how}; this time ${where}`,
  ];
}

/** What the operator must not miss about the result of a plan. */
export function resultFindings(plan: RecoveryPlan): Finding[] {
  return [...earlierBumpFindings(plan), ...kubernetesFindings(plan.kubernetes), ...keptAlarmFindings(plan.alarms)];
}

/** What is left to do by hand when a plan was applied, and on which hosts. */
export function* afterApplyLines(plan: RecoveryPlan, style: Style): Lines {
  yield* warningLines(resultFindings(plan), style);
  const { names, steps } = oldMembersOf(plan);
  // A practice cluster has no other hosts, and starts nothing by itself.
  if (labOf(plan) === null) {
    const hosts =
      names.length === 1
        ? `the host of ${names[0]} (or as soon as it is`
        : `the hosts of ${listOf(names)} (or as soon as they are`;
    yield* manualLines(`First, on ${hosts} back):`, steps, style);
  }
  yield* kubernetesLines(plan, style);
}

/** The restart of the control plane, for Kubernetes data. */
export function kubernetesLines({ kubernetes }: RecoveryPlan, style: Style): string[] {
  return paragraphs(style, [['Kubernetes', kubernetes === undefined ? null : kubernetesSteps(kubernetes)]]);
}

/** The flag or setting that names the data. */
function dataWords({ product, store }: RecoveryPlan): string {
  const name = product ?? store;
  if (name === 'etcd') return '--data-dir';
  if (name === 'consul' || name === 'nomad') return '-data-dir';
  return name === 'native' ? 'dataDir:' : 'its data directory';
}

/** The flags for the practice cluster of this member; null if it does not belong to one. */
function labOf({ dataDir }: RecoveryPlan): string[] | null {
  return dataDir !== null && isLabMember(dataDir) ? ['--lab', path.relative('', path.dirname(dataDir)) || '.'] : null;
}

/** The check by hand, if {@link verifyCommand} has no command. */
export function verifyByHand(plan: RecoveryPlan): string {
  const voters = keepsVoters(plan) ? 'every voter there' : `${plan.source} alone`;
  return `check with ${ownTools(plan)}: one leader, ${voters}, a write accepted`;
}

/**
 * The likely connection to the result, from what the plan knows. Empty if the plan names endpoints: verify reads them
 * there. Certificates are placeholders only if they are required and unknown.
 */
function connectionWords(plan: RecoveryPlan, dataDir: string | null, env: NodeJS.ProcessEnv): string[] {
  const { store, connection } = plan;
  if ((connection?.endpoints.length ?? 0) > 0) return [];
  const endpoint = isNamedIn(env, liveKind(plan))
    ? null
    : store === 'etcd'
      ? etcdEndpoint(plan, dataDir)
      : (ownApi(plan) ?? nativeEndpoint(plan));
  // Outside the loopback interface the embedded engine requires TLS.
  const needed = store === 'native' && endpoint !== null && !isLoopback(endpoint);
  const files = (['cacert', 'cert', 'key'] as const).flatMap((name) => {
    const file = connection?.[name] ?? (needed ? `<${CERTIFICATES[name]}>` : null);
    return file === null ? [] : [`--${name}`, file];
  });
  return [...(endpoint === null ? [] : ['--endpoint', endpoint]), ...files];
}

const CERTIFICATES = { cacert: 'CA certificate file', cert: 'client certificate file', key: 'its key file' } as const;

/** The client URL that the member advertises. */
function etcdClientUrl({ outcome }: RecoveryPlan, dataDir: string | null): string | undefined {
  const known = dataDir === null ? undefined : etcdClientAddresses(dataDir).get(outcome.memberId ?? '');
  return known?.find((url) => /^https?:\/\/[^\s/@]+$/.test(url) && !/\/\/(?:0\.0\.0\.0|\[::\]):/.test(url));
}

/** That, else the host of its peer URL at the default port. */
function etcdEndpoint(plan: RecoveryPlan, dataDir: string | null): string | null {
  const own = etcdClientUrl(plan, dataDir);
  if (own !== undefined) return own;
  const { cluster, outcome } = plan;
  const peer = cluster.members.find((member) => member.id === outcome.memberId)?.addresses[0];
  const host = /^(https?:\/\/(?:\[[0-9A-Fa-f:.%]+\]|[^\s:/@[\]]+)):\d+\/?$/.exec(peer ?? '')?.[1];
  return host === undefined ? null : `${host}:${ETCD_CLIENT_PORT}`;
}

/** What the recovered member advertises: peers and clients dial the same address. */
function nativeEndpoint({ parameters, cluster, outcome }: RecoveryPlan): string | null {
  const address = parameters['address'];
  const own =
    typeof address === 'string'
      ? address
      : cluster.members.find((member) => member.id === outcome.memberId?.replace(/-g\d+$/, ''))?.addresses[0];
  return own !== undefined && /^(?:\[[0-9A-Fa-f:.%]+\]|[^\s:/@[\]]+):\d+$/.test(own) ? own : null;
}
