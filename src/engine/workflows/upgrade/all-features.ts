import { RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { nameOf } from '../../live/member-list.ts';
import { compareVersions, majorMinor } from '../../model/version.ts';
import type { UpgradeTime } from './upgrade-run.ts';
import { commandText } from '../../model/command.ts';

const POLL_MS = 500;

/**
 * The version that every member runs, with what it brings switched on. A leader of etcd does that a few seconds after
 * the last restart: that is waited for.
 * @throws {RefusedError} `member-down`, `version-mixed`.
 */
export async function versionInUse(cluster: LiveCluster, timeoutMs: number, time: UpgradeTime): Promise<string> {
  const endsAt = time.nowMs() + timeoutMs;
  const list = await cluster.memberList({ timeoutMs });
  const versions = list.members.flatMap(({ id, version }) => (version === null ? [] : [{ id, version }]));
  const silent = list.members.filter(({ version }) => version === null).map(({ id }) => nameOf(list, id));
  if (silent.length > 0 || versions.length === 0)
    throw new RefusedError(
      'member-down',
      `${silent.join(', ') || 'every member'} does not say which version runs`,
      `Start what is down first: ${commandText('member list')}`,
    );
  const newest =
    versions
      .map(({ version }) => version)
      .toSorted(compareVersions)
      .at(-1) ?? '';
  const behind = versions.filter(({ version }) => version !== newest);
  if (behind.length > 0)
    throw new RefusedError(
      'version-mixed',
      behind.map(({ id, version }) => `${nameOf(list, id)} runs ${version}, not ${newest}`).join('; '),
      `Upgrade every member first: ${commandText('upgrade plan')}`,
    );
  for (;;) {
    const levels = (await cluster.features?.({ timeoutMs: Math.max(1, endsAt - time.nowMs()) })) ?? [];
    const old = levels.find(({ versions: own }) => own.some((version) => majorMinor(version) !== majorMinor(newest)));
    if (old === undefined) return newest;
    const still = old.versions.find((version) => majorMinor(version) !== majorMinor(newest)) ?? '';
    if (time.nowMs() + POLL_MS >= endsAt)
      throw new RefusedError(
        'version-mixed',
        `${nameOf(list, old.member)} runs ${newest} and works as ${still}`,
        'The leader raises it when every member has the new version; its log says why not. ' +
          'If a downgrade of etcd was begun, end it: etcdctl downgrade cancel',
      );
    await time.pause(POLL_MS);
  }
}
