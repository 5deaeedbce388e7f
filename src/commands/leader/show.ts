import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { readCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { leaderLines } from '../../cli/render/cluster.ts';
import { EXIT } from '../../engine/errors.ts';
import type { LeaderView } from '../../engine/live/member-list.ts';
import { command } from '../../engine/model/command.ts';
import { repeatAfterStall } from '../../engine/live/stalls.ts';

const TIMEOUT_MS = 3000;

export default class LeaderShow extends BaseCommand<LeaderView> {
  static override summary = 'Show the leader, its term, and how long it has led';
  static override description = `Queries every endpoint and uses the answer with the highest term. Exits 6 if there is
no leader.`;
  static override examples = [
    '--host etcd-1,etcd-2,etcd-3',
    '--statefulset vault/vault',
    '--endpoint etcd-1:2379 --json',
  ];
  static override commonFlags = ['host', 'statefulset', 'endpoint', 'json'];
  static override flags = { ...liveFlags };

  protected async execute(): Promise<Answer<LeaderView>> {
    const { flags } = await this.parse(LeaderShow);
    return readCluster(flags, async ({ cluster, connection, compareHosts }) => {
      const view = await repeatAfterStall(this.globals.timeout ?? TIMEOUT_MS, (call) => cluster.leader(call), {
        isMissed: ({ leader }) => leader === null,
      });
      const { leader } = view;
      if (leader !== null) await compareHosts();
      return {
        data: view,
        exits: leader === null ? [EXIT.unreachable] : [],
        next: leader === null ? [command('member list', [], connection)] : [],
        screen: (style) => leaderLines(view, cluster.kind, Date.now(), style),
      };
    });
  }
}
