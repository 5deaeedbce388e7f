import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/answer.ts';
import { BaseCommand } from '../../cli/base-command.ts';
import { checkExits, checkFindings, publicReport } from '../../cli/doctor-answer.ts';
import { flagsIn } from '../../cli/flags.ts';
import { hostLines } from '../../cli/render/doctor.ts';
import { examineHost, type HostReport } from '../../engine/workflows/doctor/host/examine-host.ts';
import { UsageError } from '../../engine/errors.ts';
import { command } from '../../engine/model/command.ts';

const { cacert, cert, key } = flagsIn('CERTIFICATE').certificates;

export default class DoctorHost extends BaseCommand<HostReport> {
  static override summary = 'Examine the host of a member: disk, clock, limits, files, ports';
  static override description = `Run it on the host of the member, whether its server runs or not, as root if you can: what cannot be
seen is "not known", never "ok". Exit 3 when a check fails, 11 when this user may not read the data or a certificate.

Without an argument it takes the member that runs on this host, or whose data lie where packages put them.
No request goes over the network.

The speed of the disk is measured with up to 100 small writes, for a second at most, to a file of its own in
the data directory. The file is removed in any case. Nothing else is changed; --no-write leaves this out.`;
  static override examples = [
    'sudo <%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> /var/lib/etcd --no-write',
    '<%= config.bin %> <%= command.id %> --from /etc/kubernetes/manifests/etcd.yaml',
  ];
  static override args = {
    directory: Args.string({ description: 'Data directory of the member (default: that of the server on this host)' }),
  };
  static override flags = {
    from: Flags.string({
      helpValue: '<file>',
      summary: 'Static pod manifest, systemd unit or configuration of the server: for its ports and certificates',
    }),
    'no-write': Flags.boolean({ summary: 'Do not measure the disk: write nothing at all' }),
    cacert: { ...cacert, summary: 'Authority that must have issued --cert (PEM)' },
    cert: { ...cert, summary: 'Certificate of the member to check, if its configuration does not name it (PEM)' },
    key: { ...key, summary: 'Private key for --cert (PEM)' },
  };

  protected async execute(): Promise<Answer<HostReport>> {
    const { args, flags } = await this.parse(DoctorHost);
    const { cert, key, cacert, from } = flags;
    if (cert === undefined && (key ?? cacert) !== undefined)
      throw new UsageError('--key and --cacert belong to a certificate', 'Name it as well: --cert <file>');
    const report = await examineHost({
      dataDir: args.directory,
      from,
      measures: !flags['no-write'],
      ...(cert === undefined ? {} : { certificate: { certificate: cert, key: key ?? null, ca: cacert ?? null } }),
    });
    const fixes = report.checks.flatMap(({ ok, fixCommand }) => (ok === false ? (fixCommand ?? []) : []));
    const look = report.dataDir === null || report.kind === null ? [] : [command('inspect member', [report.dataDir])];
    return {
      data: publicReport(report),
      findings: checkFindings(report.checks),
      exits: checkExits(report.checks),
      next: report.state === 'ill' ? fixes : look,
      screen: (style) => hostLines(report, style),
    };
  }
}
