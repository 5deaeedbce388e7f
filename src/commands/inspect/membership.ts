import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { givenFlags, placeArg } from '../../cli/flags/common.ts';
import { oneReading, openNamed, placeFlags } from '../../cli/flags/places.ts';
import { describeCluster } from '../../cli/render/words.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { membershipLines } from '../../cli/render/agreement.ts';
import { describeMembership, type MembershipView } from '../../engine/cluster/disks/membership.ts';
import { command } from '../../engine/model/command.ts';

export default class InspectMembership extends BaseCommand<MembershipView> {
  static override summary = 'Show which members a data directory knows about';
  static override description = `Reads the membership from the log, the snapshot and the state machine. If they
disagree, each version is shown and the difference is reported as a finding.`;
  static override examples = ['etcd-1:/var/lib/etcd', '/opt/consul --history'];
  static override commonFlags = ['history', 'json'];
  static override args = { place: placeArg() };
  static override flags = { ...placeFlags, history: Flags.boolean({ summary: 'Show every change, with its index' }) };

  protected async execute(): Promise<Answer<MembershipView>> {
    const { args, flags } = await this.parse(InspectMembership);
    const place = args.place === undefined ? [] : [args.place];
    const reading = oneReading(await openNamed(place, flags, { progress: this.progress }));
    const data = describeMembership(reading.report, reading.configurations);
    return {
      data,
      findings: reading.findings,
      next: flags.history
        ? []
        : [command('inspect membership', [args.place], { ...givenFlags(placeFlags, flags), history: true })],
      *screen(style) {
        yield* membershipLines(data, describeCluster([reading.report]), flags.history, style);
        yield* findingLines(reading.findings, style);
      },
    };
  }
}
