import { Args } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { memberLines } from '../../cli/render/members.ts';
import { UsageError } from '../../engine/errors.ts';
import type { Evidence } from '../../engine/model/evidence.ts';
import { openPlaces } from '../../engine/sites/paths/open.ts';
import { placeErrors, placeFindings, withRights } from '../../cli/flags/places.ts';
import { command, commandText } from '../../engine/model/command.ts';

export default class InspectEvidence extends BaseCommand<{ evidence: Evidence[] }> {
  static override summary = 'Show and verify the contents of evidence files';
  static override description = `An evidence file, written by recover collect, holds enough to choose a recovery source
on another machine. This command reads only the files themselves.`;
  static override examples = ['n1.evidence.json n2.evidence.json', 'evidence/*.json --json'];
  static override commonFlags = ['json'];
  static override strict = false;
  static override args = {
    file: Args.string({ required: true, description: 'Evidence file, written by recover collect' }),
  };

  protected async execute(): Promise<Answer<{ evidence: Evidence[] }>> {
    const { argv } = await this.parse(InspectEvidence);
    const opened = await openPlaces(argv as string[], { depth: 'log' });
    const other = opened.find((member) => member.kind === 'reading');
    if (other)
      throw new UsageError(`${other.path} is not an evidence file`, commandText('inspect member', [other.path]));
    const evidence = opened.flatMap((member) => (member.kind === 'evidence' ? [member.evidence] : []));
    const findings = placeFindings(opened);
    return {
      data: { evidence },
      findings,
      next: [
        ...withRights(opened),
        ...(evidence.length === 0 ? [] : [command('recover pick', argv as string[], { explain: true })]),
      ],
      exits: placeErrors(opened).map((error) => error.exitCode),
      *screen(style) {
        if (evidence.length === 0) yield `${style.bad('UNREADABLE')}  no evidence file could be read`;
        const reports = evidence.map(({ report }) => report);
        yield* evidence.length === 0 ? findingLines(findings, style) : memberLines(reports, findings, style);
        for (const value of evidence)
          yield style.dim(
            `  ${value.report.label}  collected ${value.collectedAt} by raft-inspector ${value.tool}, ` +
              `digest ${value.digest.slice(0, 16)}`,
          );
      },
    };
  }
}
