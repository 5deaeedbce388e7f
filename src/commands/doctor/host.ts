import { Args, Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { checkedAnswer, hostLines } from '../../cli/render/doctor.ts';
import { flagsIn, textFlag } from '../../cli/flags/common.ts';
import { examineHost, type HostReport } from '../../engine/workflows/doctor/host/examine-host.ts';
import { UsageError } from '../../engine/errors.ts';
import { command } from '../../engine/model/command.ts';

const { cacert, cert, key } = flagsIn('CERTIFICATE').certificates;

export default class DoctorHost extends BaseCommand<HostReport> {
  static override summary = 'Check the host of a member: disk, clock, limits, files, ports';
  static override description = `Run this command on the member's host, as root if possible. The server may be running
or stopped. Anything that cannot be checked is reported as "not known", never as "ok". Exits 3 if a check fails, and 11
if you are not allowed to read the data or a certificate.

Without an argument, it checks the member that is running on this host, or the data directory that the product's package
uses. It sends no requests over the network.

To measure disk latency, it makes up to 100 small writes, for at most one second, to a temporary file in the data
directory. It always removes the file and changes nothing else. Use --no-write to skip this check.`;
  static override examples = [
    'sudo <%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> /var/lib/etcd --no-write',
    '<%= config.bin %> <%= command.id %> --from /etc/kubernetes/manifests/etcd.yaml',
  ];
  static override args = {
    directory: Args.string({ description: 'Data directory (default: the one that the server on this host uses)' }),
  };
  static override flags = {
    from: textFlag(
      '<file>',
      'Static pod manifest, systemd unit or configuration file to read ports and certificates from',
    ),
    'no-write': Flags.boolean({ summary: 'Skip the disk latency check, so that nothing is written' }),
    cacert: { ...cacert, summary: 'CA certificate that must have signed --cert (PEM)' },
    cert: { ...cert, summary: 'The member certificate to check, if the configuration does not name one (PEM)' },
    key: { ...key, summary: 'Private key for --cert (PEM)' },
  };

  protected async execute(): Promise<Answer<HostReport>> {
    const { args, flags } = await this.parse(DoctorHost);
    const { cert, key, cacert, from } = flags;
    if (cert === undefined && (key ?? cacert) !== undefined)
      throw new UsageError('--key and --cacert require --cert', 'Add --cert <file>');
    const report = await examineHost({
      dataDir: args.directory,
      from,
      measures: !flags['no-write'],
      ...(cert === undefined ? {} : { certificate: { certificate: cert, key: key ?? null, ca: cacert ?? null } }),
    });
    const fixes = report.checks.flatMap(({ ok, fixCommand }) => (ok === false ? (fixCommand ?? []) : []));
    const look = report.dataDir === null || report.kind === null ? [] : [command('inspect member', [report.dataDir])];
    return {
      ...checkedAnswer(report),
      next: report.state === 'ill' ? fixes : look,
      screen: (style) => hostLines(report, style),
    };
  }
}
