import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags, type Executed } from '../../cli/frame/change-command.ts';
import { withCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { head } from '../../cli/render/screen.ts';
import { versionInUse } from '../../engine/workflows/upgrade/waits.ts';
import { command, withFlags } from '../../engine/model/command.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';
import { enableFeatures } from '../../engine/workflows/upgrade/enable-features.ts';

interface UpgradeEnableReport {
  /** `already`: all features of this version are enabled. */
  state: 'preview' | 'done' | 'already';
  version: string;
  /** The current level. Null for products that enable features automatically. */
  featureLevel: number | null;
  /** The level to enable. Null if there is none. */
  nextLevel: number | null;
}

const TIMEOUT_MS = 10_000;

export default class UpgradeEnable extends ChangeCommand<Executed<UpgradeEnableReport>> {
  static override summary = 'Enable new features after all members are upgraded';
  static override description = `This is the last step of an upgrade. etcd, Consul, Nomad and Vault enable new features
automatically, so for them the command only checks that they have done so.

The embedded engine enables new features only when you run this command. Without --execute, it only previews the change.
You must confirm with the cluster id, because no member can go back to the old version afterwards.

Refusals (exit 4): member-down; version-mixed if a member runs another version or still behaves like the old one;
old-member if a member does not support the new features.`;
  static override examples = ['--host etcd-1,etcd-2,etcd-3', '--lab ./lab --execute'];
  static override commonFlags = ['host', 'statefulset', 'endpoint', 'execute', 'confirm'];
  static override flags = { ...changeFlags, ...liveFlags };

  protected async execute(): Promise<Answer<Executed<UpgradeEnableReport>>> {
    const { flags } = await this.parse(UpgradeEnable);
    const timeoutMs = this.globals.timeout ?? TIMEOUT_MS;
    return withCluster(flags, async (opened) => {
      const { cluster, isLab, connection } = opened;
      const version = await versionInUse(cluster, timeoutMs, REAL_CLOCK);
      await opened.compareHosts();
      const raising = cluster.raising?.();
      const level = (await raising?.level({ timeoutMs })) ?? null;
      const answer = (state: UpgradeEnableReport['state'], text: string): Answer<Executed<UpgradeEnableReport>> => ({
        data: {
          state,
          ...(flags.execute && { changed: state === 'done' }),
          version,
          featureLevel: level === null ? null : state === 'done' ? level.supported : level.current,
          nextLevel: state === 'preview' && level !== null ? level.supported : null,
        },
        screen: (style) => head(style, state.toUpperCase(), text, cluster.kind),
      });
      if (raising === undefined || level === null || level.current >= level.supported)
        return answer('already', `every member runs ${version}, with all its features`);
      const change = `feature level ${level.current} to ${level.supported}; no member can go back to an older version`;
      const list = await cluster.memberList({ timeoutMs });
      const { clusterId } = list;
      const severe = 'no member can go back to an older version afterwards';
      const preview = answer('preview', change);
      const consent = await consentTo({ ...flags, clusterId, isLab, severe, preview: preview.screen });
      const again = command('upgrade enable', [], connection);
      if (consent === 'preview') return { ...preview, next: [withFlags(again, executeFlags(clusterId, !isLab))] };
      await enableFeatures(opened, list, level.supported, { timeoutMs, onBegin: () => this.changing(again) });
      return answer('done', `every member runs ${version}, with all its features`);
    });
  }
}
