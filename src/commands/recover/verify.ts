import { Flags } from '@oclif/core';
import { hasEndpoints, kubernetesLines, productFindings } from '../../cli/after-apply.ts';
import type { Answer } from '../../cli/answer.ts';
import { CaseCommand, caseFlags, planArg } from '../../cli/case-command.ts';
import { isNamedIn } from '../../cli/client-environment.ts';
import { durationFlag, givenFlags, REPEATABLE } from '../../cli/flags.ts';
import { withCluster } from '../../cli/live-command.ts';
import { type LiveFlagValues, liveFlags } from '../../cli/live-flags.ts';
import { verifyLines } from '../../cli/render/apply.ts';
import { warningLines } from '../../cli/render/screen.ts';
import { EXIT, UsageError } from '../../engine/errors.ts';
import { type MemberList, nameOf } from '../../engine/live/member-list.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { kubernetesFindings } from '../../engine/model/kubernetes.ts';
import { canBeAsked, ownApi } from '../../engine/workflows/recover/plan-product.ts';
import { findProduct } from '../../engine/products/index.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';
import type { VerifyReport } from '../../engine/model/verify-report.ts';
import { keepResult, passedRehearsal, VERIFICATION_FILE } from '../../engine/workflows/recover/case/case-results.ts';
import { nextJoin } from '../../engine/workflows/rehearsal/next-join.ts';
import { verifyByChecks, verifyRecovery } from '../../engine/workflows/rehearsal/verify.ts';
import { planCommand, type PlanName, undoCommand } from '../../engine/workflows/recover/commands.ts';
import { command, type Command, type ConnectionFlags, formatCommand } from '../../engine/model/command.ts';

const TIMEOUT_MS = 30_000;

export default class RecoverVerify extends CaseCommand<VerifyReport> {
  static override summary = 'Check the running cluster against the plan';
  static override description = `Waits up to 30s for a leader. --timeout changes that and also limits the whole run. It
compares the state with the plan or the rehearsal, then writes a key under raft-inspector/verify/, reads it back and
deletes it.

It connects to the endpoints in the plan, or to --endpoint. Endpoints of former members are not expected to answer.
--check runs your own shell command with RAFT_INSPECTOR_ENDPOINTS set.

A check that could not be made is shown with a dash and does not count as a failure. Exits 3 if a check failed, 6 if no
member answers, and 11 if an endpoint could not be read or a check was not permitted.`;
  static override examples = [
    '<%= config.bin %> recover verify',
    '<%= config.bin %> recover verify --endpoint https://10.0.0.11:2379 --cacert ca.crt --cert me.crt --key me.key',
    "<%= config.bin %> recover verify 5c2e91 --check './smoke.sh' --json",
  ];
  static override args = { plan: planArg };
  static override flags = {
    check: Flags.string({
      ...REPEATABLE,
      helpValue: '<command>',
      summary: 'Your own check: a shell command that exits 0 on success; may be repeated',
    }),
    'check-timeout': durationFlag({ summary: 'Time limit for each --check (default 1m)' }),
    ...caseFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<VerifyReport>> {
    const { args, flags } = await this.parse(RecoverVerify);
    const { plan, caseDir, name } = await this.openPlan(args.plan, flags.case);
    const own = {
      checks: flags.check ?? [],
      ...(flags['check-timeout'] === undefined ? {} : { checkTimeoutMs: flags['check-timeout'] }),
    };
    // Checks of the operator's own are enough where nothing says how the cluster is asked.
    const isAsked = canBeAsked(plan) && (isNamed(plan, flags) || ownApi(plan) === null);
    if (!isAsked && plan.checks.length + own.checks.length > 0) {
      const report = await verifyByChecks(plan, { ...own, endpoints: flags.endpoint ?? [] });
      keepResult(caseDir, VERIFICATION_FILE, report);
      const next = report.verdict === 'verified' ? [planCommand('recover report', name)] : [];
      return {
        data: report,
        findings: failures(report, plan, name),
        next,
        screen: (style) => verifyLines(report, plan, style),
      };
    }
    const live = liveFlagsFor(plan, flags);
    const connection = givenFlags(liveFlags, { ...live, 'cluster-kind': flags['cluster-kind'] });
    return withCluster(live, async ({ cluster, endpoints }) => {
      const {
        stateHash: _hash,
        revision: _revision,
        compactRevision: _compactRevision,
        ...report
      } = await verifyRecovery(plan, cluster, {
        timeoutMs: this.globals.timeout ?? TIMEOUT_MS,
        endpoints,
        rehearsed: passedRehearsal(caseDir, plan),
        ...own,
        dataDir: plan.dataDir,
      });
      keepResult(caseDir, VERIFICATION_FILE, report);
      const list = await cluster.memberList({ timeoutMs: this.globals.timeout ?? TIMEOUT_MS });
      return {
        data: report,
        findings: [...failures(report, plan, name), ...productFindings(plan), ...kubernetesFindings(plan.kubernetes)],
        exits: report.verdict === 'unverifiable' ? [EXIT.unverifiable] : [],
        next:
          report.verdict !== 'failed' ? growth(plan, list, connection, name) : [command('member list', [], connection)],
        screen: (style) => [
          ...verifyLines(report, plan, style),
          ...warningLines(productFindings(plan), style),
          ...kubernetesLines(plan, style),
        ],
      };
    });
  }
}

function failures({ checks }: VerifyReport, plan: RecoveryPlan, name: PlanName): Finding[] {
  const fix = `Keep clients away until you know why. To go back: ${formatCommand(undoCommand(plan, name))}`;
  return checks
    .filter((check) => check.ok === false)
    .map((check) => finding(`verify-${check.name.replaceAll(' ', '-')}`, 'error', check.detail, { fix }));
}

/**
 * What the command line names, else what the plan carries. @throws {UsageError} When neither does, or no adapter speaks
 * to it.
 */
function liveFlagsFor(plan: RecoveryPlan, flags: LiveFlagValues): LiveFlagValues {
  const product = findProduct(plan);
  if (product === null)
    throw new UsageError(
      `this tool cannot query ${plan.product ?? plan.store} clusters yet`,
      "Use the cluster's own tools, and record what they say with a check of your own: --check <command>",
    );
  const { lab, cacert, cert, key } = flags;
  const kind = flags['cluster-kind'] ?? product.name;
  if (isNamed(plan, flags, false)) return lab === undefined ? { ...flags, 'cluster-kind': kind } : flags;
  const { connection } = plan;
  if (connection === null || connection.endpoints.length === 0)
    throw new UsageError(
      'the plan does not say where the recovered cluster listens',
      `Name it: --endpoint ${product.recovery.exampleEndpoint}, and certificates with --cacert, --cert, --key`,
    );
  return {
    ...flags,
    endpoint: connection.endpoints,
    'cluster-kind': kind,
    cacert: cacert ?? connection.cacert ?? undefined,
    cert: cert ?? connection.cert ?? undefined,
    key: key ?? connection.key ?? undefined,
  };
}

/** Whether the command line or the environment, and with `inPlan` the plan too, say where the cluster is. */
function isNamed(plan: RecoveryPlan, { endpoint, lab }: LiveFlagValues, inPlan = true): boolean {
  return (
    endpoint !== undefined ||
    lab !== undefined ||
    isNamedIn(process.env, findProduct(plan)?.name ?? null) ||
    (inPlan && hasEndpoints(plan))
  );
}

/** One member at a time: the learner that is there is promoted, then the next one is added. */
function growth(plan: RecoveryPlan, list: MemberList, connection: ConnectionFlags, name: PlanName): Command[] {
  const learner = list.members.find((member) => member.role === 'learner');
  if (learner !== undefined)
    return [command(learner.healthy ? 'member promote' : 'member wait', [nameOf(list, learner.id)], connection)];
  const join = nextJoin(plan, list);
  if (join === null) return [planCommand('recover report', name)];
  // A practice cluster makes the newcomer, at an address of its own: the one of the plan is the old member's.
  if (connection.lab !== undefined)
    return [
      command('lab start', [join.member], { dir: connection.lab }),
      command('member add', [join.member], connection),
    ];
  return [command('member add', [join.member, join.address], connection)];
}
