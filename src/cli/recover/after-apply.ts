import path from 'node:path';
import fs from 'node:fs';
import type { RecoveredEndpoint } from '../../engine/disk/recovery-description.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { keptAlarmFindings } from '../../engine/model/kept-alarms.ts';
import { kubernetesFindings, kubernetesSteps } from '../../engine/model/kubernetes.ts';
import { formerMembers, ownTools } from '../../engine/operations/install/plan/plan-product.ts';
import { findProduct } from '../../engine/products/index.ts';
import { keepsVoters } from '../../engine/operations/install/plan/targets.ts';
import { type RecoveryPlan, startHints } from '../../engine/model/plan.ts';
import { isArchive } from '../../engine/operations/install/work-area.ts';
import { caseDirectory } from '../../engine/operations/install/case/case-directory.ts';
import { clientEnvironment, isNamedIn } from '../cluster/client-environment.ts';
import { manualLines, warningLines, paragraphs } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';
import { listOf } from '../render/words.ts';
import { planCommand, type PlanName } from '../../engine/operations/install/plan/commands.ts';
import { command, type Command, commandText, type ConnectionFlags, withFlags } from '../../engine/model/command.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import type { ApplyRefusal } from '../../engine/model/apply-report.ts';
import { sourceOnHost, sourcePlace } from '../../engine/operations/install/plan/source-place.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';

/**
 * The command that checks the running result; null if no adapter knows such clusters.
 * @param dataDir The recovered data directory, which holds the member's own client URL.
 */
export async function verifyCommand(
  plan: RecoveryPlan,
  name: PlanName,
  dataDir: string | null = sourcePlace(plan),
  env: NodeJS.ProcessEnv = process.env,
): Promise<Command | null> {
  const product = findProduct(plan);
  if (product === null) return null;
  const lab = labFlags(plan);
  const verify = planCommand('recover verify', name);
  // If the plan names endpoints, verify reads them there.
  if (lab !== null || hasEndpoints(plan)) return withFlags(verify, { lab: lab?.lab });
  const host = parseHostPath(dataDir ?? '')?.host;
  if (host !== undefined) return withFlags(verify, { host });
  const endpoint = isNamedIn(env, product.name) ? null : await product.recovery.findEndpoint(plan, dataDir);
  // The system's authorities rarely know the certificate of a member, and most clusters ask for one in return.
  const lacksCertificates =
    endpoint?.address.startsWith('https:') === true &&
    plan.connection?.cacert == null &&
    clientEnvironment(product.name, env).cacert === null;
  return withFlags(
    verify,
    connectionFlags(plan, lacksCertificates ? { ...endpoint, needsCertificates: true } : endpoint),
  );
}

/**
 * The flags that reach the recovered member, or null if neither the plan nor the data gives them. Nothing is guessed,
 * because a runbook changes the cluster that it connects to.
 */
export async function reachedWith(plan: RecoveryPlan, name: PlanName = {}): Promise<ConnectionFlags | null> {
  const lab = labFlags(plan);
  if (lab !== null || hasEndpoints(plan)) return lab;
  const place = sourceOnHost(plan);
  const caseDir = caseDirectory(name.case, plan.cluster.clusterId, plan.source);
  const dataDir = place === null ? plan.dataDir : (await import('./on-host.ts')).copyInCase(place, caseDir);
  const endpoint = await findProduct(plan)?.recovery.findEndpoint(plan, dataDir);
  return endpoint?.isGuess === false ? connectionFlags(plan, endpoint) : null;
}

/** After an undo the data is as before: pick again. */
export function pickAgain(dataDir: string | null): Command[] {
  return dataDir === null ? [] : [command('recover pick', [dataDir], { explain: true })];
}

/**
 * How to start the server: the command of the practice cluster, else the target's hint, if it has one.
 * @param into The new directory or archive, if the result was built elsewhere: a server started as usual takes the old
 * data.
 */
export function startWords(plan: RecoveryPlan, into: string | null = null): string[] {
  const lab = labFlags(plan)?.lab;
  if (lab !== undefined && plan.dataDir !== null && into === null)
    return [commandText('lab start', [path.basename(plan.dataDir)], { dir: lab })];
  const [how] = startHints(plan);
  if (into === null) return how === undefined ? [] : [how];
  const recovery = findProduct(plan)?.recovery;
  const flags = recovery?.startFlags(plan, isArchive(into) ? '<that directory>' : into) ?? null;
  const usual = isArchive(into)
    ? 'on that directory'
    : `with ${recovery?.dataDirSetting ?? 'its data directory'} ${shellQuote(parseHostPath(into)?.path ?? into)}`;
  const where = flags === null ? usual : `with ${flags.map((word) => shellQuote(word)).join(' ')}`;
  return [
    ...(isArchive(into) ? [`unpack ${shellQuote(into)} into a new directory`] : []),
    how === undefined ? `start it ${where}` : `${how}; this time ${where}`,
  ];
}

/** The warnings about the result of a plan that only its product has. */
export function productFindings(plan: RecoveryPlan): Finding[] {
  return findProduct(plan)?.recovery.planFindings(plan) ?? [];
}

/** All warnings about the result of a plan. */
export function resultFindings(plan: RecoveryPlan): Finding[] {
  return [...productFindings(plan), ...kubernetesFindings(plan.kubernetes), ...keptAlarmFindings(plan.alarms)];
}

/** The warnings about a result that is built elsewhere, for which the old cluster is not probed. */
export function copyFindings(plan: RecoveryPlan): Finding[] {
  const warning = findProduct(plan)?.recovery.copy.warning ?? null;
  return warning === null ? [] : [finding('copy-not-isolated', 'warn', warning.message, { fix: warning.fix })];
}

/** What is left to do by hand when a plan was applied, and on which hosts. */
export function* afterApplyLines(plan: RecoveryPlan, style: Style): Lines {
  yield* warningLines(resultFindings(plan), style);
  const { names, steps } = formerMembers(plan);
  // A practice cluster has no other hosts, and starts nothing by itself.
  if (labFlags(plan) === null) {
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

/** The flags for the practice cluster of this member; null if it does not belong to one. */
function labFlags({ dataDir }: RecoveryPlan): { lab: string } | null {
  return dataDir !== null && isLabMember(dataDir) ? { lab: path.relative('', path.dirname(dataDir)) || '.' } : null;
}

/** Whether a verify command has no certificates, and an endpoint that does not show whether it needs them. */
export function mayLackCertificates(verify: Command | null): boolean {
  if (verify === null || !('flags' in verify)) return false;
  const { endpoint, cacert }: ConnectionFlags = verify.flags;
  return typeof endpoint === 'string' && !endpoint.includes('://') && cacert == null;
}

/** The check by hand, if {@link verifyCommand} has no command. */
export function verifyByHand(plan: RecoveryPlan): string {
  const voters = keepsVoters(plan) ? 'every voter there' : `${plan.source} alone`;
  return `check with ${ownTools(plan)}: one leader, ${voters}, a write accepted`;
}

const CERTIFICATES = { cacert: 'CA certificate file', cert: 'client certificate file', key: 'its key file' } as const;

/** The flags that connect to the result. A certificate gets a placeholder only if it is required and unknown. */
function connectionFlags({ connection }: RecoveryPlan, endpoint: RecoveredEndpoint | null): ConnectionFlags {
  const file = (name: keyof typeof CERTIFICATES) =>
    connection?.[name] ?? (endpoint?.needsCertificates === true ? `<${CERTIFICATES[name]}>` : null);
  return { endpoint: endpoint?.address, cacert: file('cacert'), cert: file('cert'), key: file('key') };
}

/** Whether the plan records where the recovered cluster listens. */
export function hasEndpoints({ connection }: RecoveryPlan): boolean {
  return (connection?.endpoints.length ?? 0) > 0;
}

/** Why a recovery must be confirmed. It always must: the result is a cluster of one, which tolerates no failure. */
export function severeReason(plan: RecoveryPlan): string {
  const { verdict } = plan.why.loss;
  const rules = [...new Set(plan.overrides.map((override) => override.rule))];
  return [
    ...(verdict === 'none' ? [] : [`the loss is ${verdict}`]),
    ...(rules.length === 0 ? [] : [`${rules.join(', ')} was overridden`]),
    keepsVoters(plan) ? 'it changes the addresses of all voters' : 'it makes a cluster of one, of which none may fail',
  ].join('; ');
}

/** Whether a data directory belongs to a practice cluster, where no confirmation is needed. */
export function isLabMember(dataDir: string): boolean {
  return fs.existsSync(path.join(path.dirname(dataDir), 'lab.json'));
}

export function refusalFindings(refusals: readonly ApplyRefusal[], member: string): Finding[] {
  return refusals.map((refusal) =>
    finding(refusal.rule, 'error', refusal.message, { member, fix: refusal.hint.replaceAll('\n', ' ') }),
  );
}
