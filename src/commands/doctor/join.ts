import { Args } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { checkedAnswer, joinLines } from '../../cli/render/doctor.ts';
import { flagsIn, textFlag } from '../../cli/flags/common.ts';
import { withCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { checkAddress } from '../../cli/flags/member.ts';
import type { DoctorCheck } from '../../engine/model/doctor-check.ts';
import { examineJoin, type JoinReport } from '../../engine/workflows/doctor/join/examine-join.ts';
import { UsageError } from '../../engine/errors.ts';
import { command, type Command, type ConnectionFlags, withFlags } from '../../engine/model/command.ts';

const TIMEOUT_MS = 5000;
const { text } = flagsIn('NEW MEMBER');

export default class DoctorJoin extends BaseCommand<JoinReport> {
  static override summary = 'Check whether a new member can join, before you start it';
  static override description = `Checks that the other members can reach the address, that the cluster has a healthy
majority and can accept another member, and that the name and address are not in use. It then prints the member add
command to run.

If you run it on the new member's host, it also checks the port, data directory, version and clock there.

It changes nothing, and connects only to the endpoints that you give and to the new address. Exits 3 if the member
cannot join, and 11 if an endpoint or the data directory could not be read.`;
  static override examples = [
    'https://etcd-4:2380 --host etcd-1,etcd-2,etcd-3',
    '10.0.0.14:2380 --endpoint 10.0.0.11:2379 --data /var/lib/etcd',
    'https://etcd-4:2380 --endpoint https://etcd-1:2379 --peer-cert peer.crt',
  ];
  static override commonFlags = ['host', 'endpoint', 'name', 'data', 'peer-cert'];
  static override args = {
    address: Args.string({
      required: true,
      description: 'Peer address of the new member: host:port, or a peer URL for etcd',
    }),
  };
  static override flags = {
    name: text('<name>', 'Name of the new member (default: continues the numbering of the others)'),
    data: text('<dir>', 'Data directory of the new member, which must be empty or not exist'),
    binary: textFlag(
      '<file>',
      'Server binary whose version is checked (default: from PATH, when run on the new host)',
      { aliases: ['program'] },
    ),
    'peer-cert': text('<file>', 'Peer certificate of the new member (PEM)'),
    'peer-key': text('<file>', 'Private key for --peer-cert (PEM)'),
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<JoinReport>> {
    const { args, flags } = await this.parse(DoctorJoin);
    const { name = null, data = null, binary = null, 'peer-cert': certificate, 'peer-key': key = null } = flags;
    if (certificate === undefined && key !== null)
      throw new UsageError('--peer-key requires --peer-cert', 'Add --peer-cert <file>');
    const address = checkAddress(args.address);
    return withCluster(flags, async (opened) => {
      const report = await examineJoin(opened, {
        address,
        name,
        dataDir: data,
        program: binary,
        certificate: certificate === undefined ? null : { certificate, key, ca: null },
        timeoutMs: this.globals.timeout ?? TIMEOUT_MS,
      });
      return {
        ...checkedAnswer(report),
        next: nextCommands(report, report.isHere ? data : null, opened.connection),
        screen: (style) => joinLines(report, style),
      };
    });
  }
}

/** The command that adds the member or, if it cannot join yet, the commands that fix the failed checks. */
function nextCommands(
  { state, name, address, checks }: JoinReport,
  data: string | null,
  connection: ConnectionFlags,
): Command[] {
  const fix = ({ name, fixCommand }: DoctorCheck): Command[] => {
    if (name === 'cluster') return [command('doctor', [], connection)];
    if (fixCommand === undefined) return [];
    return ['line' in fixCommand ? fixCommand : withFlags(fixCommand, connection)];
  };
  if (state === 'not-ready') return checks.filter(({ ok }) => ok === false).flatMap(fix);
  // If the cluster cannot take another learner, the product's own tool adds the member.
  const other = checks.find((check) => check.name === 'membership' && check.fixCommand !== undefined)?.fixCommand;
  return [other ?? command('member add', [name, address], { data, ...connection })];
}
