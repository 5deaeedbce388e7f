import { Flags } from '@oclif/core';
import { liveFlags, readCluster } from '../../cli/cluster/live-command.ts';
import { givenFlags, outputFlag } from '../../cli/flags/common.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { upgradePlanLines } from '../../cli/render/upgrade.ts';
import { hookFlags, parseTo, repeatChecks, snapshotFlags, toFlag, turnFlags } from '../../cli/upgrade/flags.ts';
import { planRequest, typedConnection, writeUpgradePlan } from '../../cli/upgrade/plan-file.ts';
import { saveBefore } from '../../cli/upgrade/own-snapshot.ts';
import { listAfterElection } from '../../engine/cluster/election.ts';
import { EXIT } from '../../engine/errors.ts';
import { confirmFollowers } from '../../engine/live/confirm-voters.ts';
import { toleranceOf } from '../../engine/live/member-list.ts';
import type { CheckLine } from '../../engine/model/check-line.ts';
import { command } from '../../engine/model/command.ts';
import { offerOverrides } from '../../engine/model/liftable-error.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { needsSnapshot } from '../../engine/workflows/upgrade/forecast-upgrade.ts';
import { warnOfRollout } from '../../engine/workflows/upgrade/rollout.ts';
import { type UpgradePlan as Plan, wantedVersion } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { recordsOf } from '../../engine/operations/change/connected-cluster.ts';
import { makePlan } from '../../engine/workflows/upgrade/make-plan.ts';

interface UpgradePlanReport extends Plan {
  /** Where the plan was written. */
  file: string;
  checks: readonly CheckLine[];
}

const TIMEOUT_MS = 10_000;

export default class UpgradePlan extends BaseCommand<UpgradePlanReport> {
  static override summary = 'Plan a rolling upgrade, or a rolling restart';
  static override description = `Checks the cluster and writes a plan file. The plan lists the order of the members (the
leader last), the checks that were made, and the last point at which you can go back to the old version. Nothing in the
cluster is changed.

With the version that is already running, it plans a rolling restart.

--hook-prepare installs the version for one member, and --hook-restart restarts it. They run through sh -c, as --check
does, with RAFT_INSPECTOR_MEMBER, RAFT_INSPECTOR_MEMBER_ID, RAFT_INSPECTOR_FROM_VERSION and RAFT_INSPECTOR_TO_VERSION set.
Without --hook-restart, upgrade run restarts each member through its service if you name the hosts, and otherwise tells
you which member to restart and waits for it.

--snapshot is a snapshot that you have just taken with snapshot save. It is fully verified and must belong to this
cluster. The plan records its size and hash. You need the snapshot to roll back after a downgrade has become impossible.

Refusals (exit 4): version-skipped, version-older, auth-on, root-needed, no-leader, member-down, alarm, snapshot-unfit.
docs/refusals.md explains each rule. --override accepts patch-too-old, bad-release, state-differs, v2-data, flag-removed,
upgrade-migration, precondition-unmet, trial-failed, client-address, no-snapshot and no-lock, and version-skipped for a
release that is newer than this tool. If an endpoint could not be read, the plan is written without it and the command exits 11.`;
  static override examples = [
    '--to 3.5.16 --host etcd-1,etcd-2,etcd-3',
    '--to 1.18.5 --statefulset vault/vault',
    '--to 3.5.16 --endpoint etcd-1:2379 --snapshot backup.db --hook-restart ./restart.sh',
  ];
  static override commonFlags = ['host', 'statefulset', 'snapshot', 'hook-restart', 'output'];
  static override flags = {
    to: Flags.string({ ...toFlag, required: true }),
    ...turnFlags,
    ...snapshotFlags,
    output: outputFlag(
      '<file>',
      'File to create: YAML, or JSON if the name ends in .json (default: upgrade-<version>.yaml)',
    ),
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<UpgradePlanReport>> {
    const { flags } = await this.parse(UpgradePlan);
    const overrides = [...this.checkOverrides(OVERRIDES['upgrade plan'])];
    const asked = parseTo(flags.to);
    const file = flags.output ?? `upgrade-${asked}.yaml`;
    return readCluster(flags, async (opened) => {
      const { cluster, connection, hosts } = opened;
      const timeoutMs = this.globals.timeout ?? TIMEOUT_MS;
      const list = await confirmFollowers(cluster, await listAfterElection(cluster, { timeoutMs }));
      await opened.compareHosts(list);
      const to = wantedVersion(list, asked);
      const records = await recordsOf(opened, list);
      const request = planRequest(opened, flags, { overrides, tool: this.config.version, timeoutMs });
      const { plan, checks, findings } = await makePlan({ opened, list, records }, to, request).catch(
        (error: unknown) => {
          const typed = {
            to: flags.to,
            ...repeatChecks(flags),
            ...givenFlags(hookFlags, flags),
            ...typedConnection(flags),
          };
          offerOverrides(
            [error],
            command('upgrade plan', [], { ...typed, snapshot: flags.snapshot, output: flags.output }),
            overrides,
          );
          throw error;
        },
      );
      const rollout = await warnOfRollout(plan, hosts?.servers ?? []);
      await writeUpgradePlan(file, plan);
      const saving = hosts === null && needsSnapshot(plan, []) ? saveBefore(to, connection) : null;
      // A member that an earlier upgrade has left down comes first, and needs its host.
      const mayLackHost = hosts?.unusable[0] !== undefined && list.members.some(({ healthy }) => !healthy);
      return {
        data: { ...plan, file, checks },
        findings: [...findings, ...rollout.findings],
        exits: list.unreadEndpoints !== undefined ? [EXIT.unverifiable] : [],
        next: [
          ...(saving === null ? [] : [saving.save]),
          ...rollout.next,
          command('upgrade run', [file], { snapshot: saving?.file }),
          // With fewer voters every restart is an outage, and the preview prints the command that confirms it.
          ...(mayLackHost || toleranceOf(list.members).voters < 3
            ? []
            : [command('upgrade run', [file], { execute: true, snapshot: saving?.file })]),
        ],
        screen: (style) => upgradePlanLines(plan, { checks }, style, rollout.findings),
      };
    });
  }
}
