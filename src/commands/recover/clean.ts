import { liveFlags } from '../../cli/cluster/live-flags.ts';
import { durationFlag, givenFlags, textFlag, withJoinedLists } from '../../cli/flags/common.ts';
import { openHosts } from '../../cli/flags/hosts.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../../cli/frame/change-command.ts';
import { withPartialResult } from '../../cli/frame/failure.ts';
import { showOnStderr, showWarning } from '../../cli/frame/output-options.ts';
import { historyFlag } from '../../cli/practice/drill-session.ts';
import { cleanLines } from '../../cli/render/clean.ts';
import { NAME_ALL_HOSTS } from '../../engine/cluster/named-hosts.ts';
import { type InspectorError, NoClusterError, RefusedError, UsageError } from '../../engine/errors.ts';
import { command, type Command, formatCommand, withFlags } from '../../engine/model/command.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { counted, showList } from '../../engine/model/measure-words.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { isDirectory } from '../../engine/system/file-source.ts';
import { type CleanReport, isRemoved } from '../../engine/workflows/recover/clean/leftover.ts';

const ONLY_COPY = 'only-copy';
const { endpoint: _endpoint, lab: _lab, ...clusterFlags } = liveFlags;

export default class RecoverClean extends ChangeCommand<CleanReport> {
  static override summary = 'Remove the set-aside data, snapshots and cases that changes have left';
  static override description = `Lists what the tool has left on the hosts, in their volumes and on this machine, with
sizes and ages, and says what can no longer be undone without it. With --execute, it removes set-aside data, the
snapshots from before upgrades, earlier settings and finished cases. It also names what it keeps, and why.

It refuses (exit 4) while the cluster is not healthy, and while a change or a drill is open. Data that may hold writes
which exist nowhere else stays, and the rest is removed. It then exits with 4 too, unless you give those writes up with
--override ${ONLY_COPY}.`;
  static override examples = [
    '--host etcd-1,etcd-2,etcd-3',
    '--statefulset vault/vault --older-than 30d',
    '--profile prod --execute --confirm 5c2e91d0',
  ];
  static override commonFlags = ['host', 'statefulset', 'profile', 'older-than', 'execute', 'confirm'];
  static override flags = {
    'older-than': durationFlag({ summary: 'Remove only what is at least this old, such as 30d' }),
    case: textFlag('<dir>', 'The only case to look at (default: every ./case-*)'),
    history: historyFlag('Directory of past drills, which may hold their cases'),
    ...changeFlags,
    ...clusterFlags,
  };

  protected async execute(): Promise<Answer<CleanReport>> {
    const { flags } = await this.parse(RecoverClean);
    const overrides = this.checkOverrides(OVERRIDES['recover clean']);
    if (flags.case !== undefined && !flags.execute && !isDirectory(flags.case))
      throw new UsageError(`${flags.case} is not a case directory`, 'Leave out --case to look at every ./case-*');
    const opened = await openHosts(flags);
    if (opened === null)
      throw new NoClusterError(
        'no hosts given',
        'Name them with --host <name>,<name>, --statefulset <namespace>/<name>, --container <name>,<name> or --profile <name>',
      );
    const { planClean, carryOutClean } = await import('../../engine/workflows/recover/clean/clean.ts');
    const connection = givenFlags(clusterFlags, withJoinedLists(flags));
    const options = {
      ...opened,
      connection,
      caseDir: flags.case,
      history: flags.history,
      olderThanMs: flags['older-than'] ?? 0,
      givesUp: overrides.size > 0,
      progress: (text: string) => this.progress(0, 0, text),
      warn: showWarning,
    };
    const preview = command('recover clean', [], {
      ...givenFlags(RecoverClean.flags, withJoinedLists(flags)),
      execute: undefined,
      confirm: undefined,
    });
    const again = withFlags(preview, { override: [...overrides] });
    try {
      const plan = await planClean(options);
      const { report } = plan;
      const { refusal } = plan.survey;
      const isIll = refusal instanceof RefusedError && refusal.rule === 'cluster-unhealthy';
      if (refusal !== null) throw this.refuse(refusal, report, isIll ? [command('doctor')] : refusal.next);
      const givingUp = withFlags(preview, { override: [ONLY_COPY] });
      const answer = (data: CleanReport): Answer<CleanReport> => {
        const findings = [...warnOfUnnamed(data), ...warnOfWithheld(data, givingUp)];
        return { data, findings, screen: (style) => cleanLines(data, findings, style) };
      };
      const clusterId = report.clusterId ?? '';
      const isDue = report.items.some(isRemoved);
      const loses = report.items.some(({ action }) => action === 'give-up');
      const severe = loses
        ? 'writes that may exist nowhere else are given up'
        : 'what is removed cannot be brought back';
      const request = { ...flags, clusterId, isLab: false, severe: isDue ? severe : null };
      const consent = await consentTo({ ...request, preview: answer(report).screen });
      const executing = withFlags(again, executeFlags(clusterId, true));
      if (consent === 'preview') return { ...answer(report), next: isDue ? [executing] : [] };
      const done: CleanReport = isDue
        ? await carryOutClean(plan, options, () => this.changing(executing))
        : { ...report, state: 'already', changed: false };
      const withheld = describeWithheld(done);
      if (withheld === null) return answer(done);
      const hint = 'Nothing else is left to remove. Put back what you need with the commands in the list';
      throw this.refuse(new RefusedError(ONLY_COPY, withheld, hint), done, [givingUp]);
    } finally {
      await opened.close();
    }
  }

  /** The list is shown anyway, because whoever lacks space has to know what takes it. */
  private refuse(error: InspectorError, report: CleanReport, next: readonly Command[]): InspectorError {
    if (!this.globals.json && !this.globals.quiet)
      showOnStderr((style) => [...cleanLines(report, warnOfUnnamed(report), style), '']);
    return withPartialResult(error, { data: report, next });
  }
}

function describeWithheld({ items }: CleanReport): string | null {
  const count = items.filter(({ action }) => action === 'withhold').length;
  return count === 0 ? null : `${counted(count, 'item')} may hold writes that exist nowhere else, and will stay`;
}

function warnOfWithheld(report: CleanReport, givingUp: Command): Finding[] {
  const message = describeWithheld(report);
  const fix = `To give those writes up: ${formatCommand(givingUp)}`;
  return message === null ? [] : [finding(ONLY_COPY, 'warn', message, { fix })];
}

function warnOfUnnamed({ unnamedMembers }: CleanReport): Finding[] {
  const message = `the files of ${showList(unnamedMembers)} were not looked at`;
  return unnamedMembers.length === 0 ? [] : [finding('members-unnamed', 'warn', message, { fix: NAME_ALL_HOSTS })];
}
