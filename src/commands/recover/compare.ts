import { readOptions } from '../../cli/data/flags.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { givenFlags, placeArg, walDirFlag } from '../../cli/flags/common.ts';
import { hostErrors, placeFlags, refuseUnpermitted } from '../../cli/flags/places.ts';
import { compareScreen } from '../../cli/render/agreement.ts';
import { finding } from '../../engine/model/finding.ts';
import { EXIT, UsageError } from '../../engine/errors.ts';
import { openPlaces } from '../../engine/sites/paths/open.ts';
import { isStateDamaged } from '../../engine/cluster/disks/verdict.ts';
import { checkAgreement, withAgreement } from '../../engine/cluster/pick/agreement.ts';
import { compareMembers, type CompareReport } from '../../engine/cluster/pick/invariants.ts';
import { compareDisks, surveyDisks } from '../../engine/cluster/pick/open-survey.ts';
import { encryptionFlags } from '../../cli/flags/encryption.ts';
import { command } from '../../engine/model/command.ts';

export default class RecoverCompare extends BaseCommand<CompareReport> {
  static override summary = 'Show where the logs of members agree and differ';
  static override description = `For each pair of members, shows how far their logs are equal, where they diverge, and
which entries only one of them has. It also checks the invariants that every Raft cluster must satisfy, and exits 3 if
one is violated.`;
  static override examples = ['etcd-1:/var/lib/etcd etcd-2:/var/lib/etcd', 'etcd-1.tgz etcd-2.tgz --json'];
  static override commonFlags = ['json'];
  static override strict = false;
  static override args = { place: placeArg({ required: true }) };
  static override flags = {
    'wal-dir': walDirFlag,
    ...encryptionFlags,
  };

  protected async execute(): Promise<Answer<CompareReport>> {
    const { argv, flags } = await this.parse(RecoverCompare);
    const places = argv as string[];
    if (places.length < 2) throw new UsageError('one member cannot be compared', 'Name at least two');
    const opened = await openPlaces(places, readOptions(flags, this.progress));
    refuseUnpermitted(opened);
    const disks = await surveyDisks(opened, { tool: this.config.version });
    const evidences = disks.map((disk) => disk.evidence);
    const pairs = compareDisks(disks);
    const agreement = checkAgreement(evidences, pairs);
    const data = withAgreement(compareMembers(evidences, pairs, agreement.groups), agreement, pairs);
    const own = evidences.flatMap((evidence) => evidence.findings);
    const incomplete = evidences
      .filter((evidence) => ['damaged', 'unreadable'].includes(evidence.report.health) || isStateDamaged(evidence))
      .map(({ report }) => report.label);
    const broken = data.invariants.filter((invariant) => invariant.holds === false);
    return {
      data,
      findings: [
        ...own,
        ...broken.map((invariant) =>
          finding('invariant-broken', 'error', `${invariant.name}: ${invariant.where}`, {
            fix: 'Do not combine these members; recover pick says which one to trust',
          }),
        ),
      ],
      exits: [...(incomplete.length > 0 ? [EXIT.findings] : []), ...hostErrors(opened).map((error) => error.exitCode)],
      next: [command('recover pick', places, { ...givenFlags(placeFlags, flags), explain: true })],
      screen: (style) =>
        compareScreen(
          data,
          opened.map((member) => member.label),
          style,
          { incomplete, findings: own.filter(({ severity }) => severity !== 'info'), notChecked: agreement.notChecked },
        ),
    };
  }
}
