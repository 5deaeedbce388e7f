import { Args, Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { checkedAnswer, hostLines } from '../../cli/render/doctor.ts';
import { hostsAnswer, nextAfterHost } from '../../cli/render/doctor-hosts.ts';
import { kubernetesFlags, liveFlags, namesHosts, operatorCredentials } from '../../cli/cluster/live-flags.ts';
import { hostFlags, openHosts } from '../../cli/flags/hosts.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import type { HostReport } from '../../engine/workflows/doctor/host/checks.ts';
import {
  examineHost,
  examineHosts,
  type HostOptions,
  type HostsReport,
} from '../../engine/workflows/doctor/host/examine-host.ts';
import { flagsIn, textFlag, withJoinedLists } from '../../cli/flags/common.ts';
import { UsageError } from '../../engine/errors.ts';
import { command, placeholder } from '../../engine/model/command.ts';
import { accessThroughHosts } from '../../engine/sites/servers/access.ts';

const { cacert, cert, key } = flagsIn('CERTIFICATE').certificates;

export default class DoctorHost extends BaseCommand<HostReport | HostsReport> {
  static override summary = 'Check the host of a member: settings, data, certificates, disk, ports';
  static override description = `Checks the servers that you name with --host, --statefulset, --container or --profile.
Otherwise run it on the member's host, as root if possible. The server may be running or stopped. Anything that cannot
be checked is reported as "not known", never as "ok". Exits 3 if a check fails, 6 if a host cannot be used, and 11 if
you are not allowed to read the data or a certificate.

Without an argument, it checks the member that is running on the host, or the data directory that the product's package
uses. It compares the server's settings with its data, and checks the certificates and ports in them. A server fails if
its last start has failed, or if it runs and knows no leader. For an etcd without data, the command asks the other
members for the member list.

To measure disk latency, it makes up to 100 small writes, for at most one second, to a temporary file in the data
directory. It always removes the file and changes nothing else. Use --no-write to skip this check.`;
  static override examples = [
    '--host etcd-1,etcd-2,etcd-3',
    'sudo raft-inspector doctor host # On the host of a member',
    '/var/lib/etcd --no-write',
    '--from /etc/kubernetes/manifests/etcd.yaml',
  ];
  static override commonFlags = ['host', 'statefulset', 'from', 'no-write'];
  static override args = {
    directory: Args.string({
      description: 'Data directory, or [user@]host:path (default: the one that the server uses)',
    }),
  };
  static override flags = {
    from: textFlag('<file>', 'Static pod manifest, systemd unit or configuration file with the settings of the server'),
    host: hostFlags.host,
    container: hostFlags.container,
    ...kubernetesFlags,
    profile: liveFlags.profile,
    'cluster-kind': liveFlags['cluster-kind'],
    'no-write': Flags.boolean({ summary: 'Skip the disk latency check, so that nothing is written' }),
    cacert: { ...cacert, summary: 'CA certificate that must have signed --cert (PEM)' },
    cert: { ...cert, summary: 'The member certificate to check, if the configuration does not name one (PEM)' },
    key: { ...key, summary: 'Private key for --cert (PEM)' },
  };

  protected async execute(): Promise<Answer<HostReport | HostsReport>> {
    const { args, flags } = await this.parse(DoctorHost);
    const options = { measures: !flags['no-write'], ...givenCertificate(flags) };
    const place = args.directory === undefined ? null : parseHostPath(args.directory);
    if (place !== null && flags.host !== undefined)
      throw new UsageError(`${args.directory} already names a host`, 'Leave out --host, or give only the path');
    // A profile in the environment does not turn a local directory into one on its hosts.
    const isLocal = args.directory !== undefined && (place ?? flags.profile) === undefined && !namesHosts(flags);
    // The certificate of these flags is the one to check, and not one to connect with.
    const { host, container, statefulset, context, kubeconfig, profile, from } = withJoinedLists(flags);
    const kind = { 'cluster-kind': flags['cluster-kind'], 'helper-image': flags['helper-image'] };
    const named = { host, container, statefulset, context, kubeconfig, profile, from, ...kind };
    const opened = isLocal ? null : await openHosts({ ...named, host: place === null ? host : [place.host] });
    const recoverAll = command('recover run', [], { host: placeholder('all hosts') });
    if (opened !== null) {
      const dataDir = place === null ? args.directory : place.path || undefined;
      const all = await examineHosts(opened.hosts, opened.hints, {
        ...options,
        dataDir,
        access: opened.access,
      }).finally(() => opened.close());
      return hostsAnswer(all, all.hosts.length > 1 ? command('recover run', [], named) : recoverAll);
    }
    if (flags.profile !== undefined)
      throw new UsageError(`the profile ${flags.profile} names no hosts`, 'Add the key host to it, or give --host');
    const access = accessThroughHosts(operatorCredentials({}, null, process.env));
    const report = await examineHost({ ...options, dataDir: args.directory, from, access });
    const places = report.dataDir === null || report.kind === null ? [] : [report.dataDir];
    return {
      ...checkedAnswer(report),
      next: nextAfterHost(report.checks, recoverAll, places),
      screen: (style) => hostLines(report, style),
    };
  }
}

function givenCertificate(
  flags: Partial<Record<'cert' | 'key' | 'cacert', string | undefined>>,
): Pick<HostOptions, 'certificate'> {
  const { cert, key = null, cacert = null } = flags;
  if (cert !== undefined) return { certificate: { certificate: cert, key, ca: cacert } };
  if ((key ?? cacert) !== null) throw new UsageError('--key and --cacert require --cert', 'Add --cert <file>');
  return {};
}
