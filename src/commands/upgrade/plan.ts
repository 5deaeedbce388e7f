import crypto from 'node:crypto';
import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { readCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { lastingEndpoints, lastingFlags } from '../../cli/cluster/lasting-connection.ts';
import { upgradePlanLines } from '../../cli/render/upgrade.ts';
import { writeUpgradePlan } from '../../cli/cluster/upgrade-file.ts';
import { recordedAgeFlags } from '../../cli/flags/snapshot-age.ts';
import { snapshotOfPlan } from '../../cli/cluster/upgrade-snapshot.ts';
import { EXIT, RefusedError, UsageError } from '../../engine/errors.ts';
import { unreadChecks, unreadFindings } from '../../engine/live/unread-endpoints.ts';
import { joinPreflights, type Preflight } from '../../engine/live/upgrade-rules.ts';
import { toleranceOf } from '../../engine/live/member-list.ts';
import type { CheckLine } from '../../engine/model/check-line.ts';
import {
  withOtherEndpoints,
  checkRights,
  compareData,
  planUpgrade,
  preflight,
  type UpgradePlan as Plan,
  wantedVersion,
} from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { FULL_VERSION } from '../../engine/model/version.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { givenFlags, outputFlag, textFlag } from '../../cli/flags/common.ts';
import { command } from '../../engine/model/command.ts';
import { confirmFollowers } from '../../engine/live/confirm-voters.ts';
import { listAfterElection } from '../../engine/cluster/election.ts';
import { warnOfRollout } from '../../engine/workflows/upgrade/rollout.ts';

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

--hook-restart is your command for upgrading and restarting one member. It runs through sh -c once for each member, with
RAFT_INSPECTOR_MEMBER, RAFT_INSPECTOR_MEMBER_ID, RAFT_INSPECTOR_FROM_VERSION and RAFT_INSPECTOR_TO_VERSION set. Without
it, upgrade run restarts each member through its service if you name the hosts, and otherwise tells you which member to
restart and waits for it.

--snapshot is a snapshot that you have just taken with snapshot save. It is fully verified and must belong to this
cluster. The plan records its size and hash. You need the snapshot to roll back after a downgrade has become impossible.

Refusals (exit 4): version-skipped, version-older, auth-on, root-needed, no-leader, member-down, alarm, snapshot-unfit.
docs/refusals.md explains each rule. --override accepts patch-too-old, bad-release, state-differs, v2-data, flag-removed
and upgrade-migration, and version-skipped for a release that is newer than this tool. If an endpoint could not be
read, the plan is written without it and the command exits 11.`;
  static override examples = [
    '--to 3.5.16 --host etcd-1,etcd-2,etcd-3',
    '--to 1.18.5 --statefulset vault/vault',
    '--to 3.5.16 --endpoint etcd-1:2379 --snapshot backup.db --hook-restart ./restart.sh',
  ];
  static override commonFlags = ['host', 'statefulset', 'snapshot', 'hook-restart', 'output'];
  static override flags = {
    to: Flags.string({ required: true, helpValue: '<version>', summary: 'Version to upgrade to' }),
    'hook-restart': textFlag('<command>', 'Command that upgrades and restarts one member'),
    snapshot: textFlag('<file>', 'Snapshot from before the upgrade, to record in the plan'),
    ...recordedAgeFlags,
    output: outputFlag(
      '<file>',
      'File to create: YAML, or JSON if the name ends in .json (default: upgrade-<version>.yaml)',
    ),
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<UpgradePlanReport>> {
    const { flags } = await this.parse(UpgradePlan);
    const overrides = [...this.checkOverrides(OVERRIDES['upgrade plan'])];
    const asked = flags.to.replace(/^v(?=\d)/, '');
    if (!FULL_VERSION.test(asked))
      throw new UsageError(`--to "${flags.to}" is not a version`, 'Write all three numbers: 3.5.16');
    const file = flags.output ?? `upgrade-${asked}.yaml`;
    return readCluster(flags, async ({ cluster, endpoints, connection, through, hosts }) => {
      const timeoutMs = this.globals.timeout ?? TIMEOUT_MS;
      const list = await confirmFollowers(cluster, await listAfterElection(cluster, { timeoutMs }));
      const to = wantedVersion(list, asked);
      const found = joinPreflights(
        await preflight(cluster, list, to, timeoutMs, connection),
        await checkRights(cluster, list, timeoutMs),
        await compareData(cluster, list, timeoutMs),
      );
      const looked = { ...found, checks: [...found.checks, ...unreadChecks(list)] };
      refuseObstacles(looked, overrides);
      const saved =
        flags.snapshot === undefined
          ? null
          : await snapshotOfPlan(flags.snapshot, { cluster, list, timeoutMs }, flags['require-recorded-age']);
      const snapshot = saved?.snapshot ?? null;
      if (saved !== null) looked.checks.push(saved.check);
      const lasting = flags.lab === undefined ? lastingFlags(flags, cluster.kind) : flags;
      const given = givenFlags(liveFlags, lasting) as Plan['connection'];
      const answering = hosts === null ? await withOtherEndpoints(endpoints, list, through) : [];
      const stays = lastingEndpoints(list, cluster.kind, answering);
      const { endpoint: _ignored, ...withoutEndpoints } = given;
      const reach =
        hosts === null ? { ...given, endpoint: stays.length === 0 ? [...endpoints] : stays } : withoutEndpoints;
      const plan = planUpgrade(list, {
        planId: crypto.randomUUID(),
        createdAt: new Date().toISOString(),
        tool: this.config.version,
        kind: cluster.kind,
        to,
        hookRestart: flags['hook-restart'] ?? null,
        snapshot,
        overrides,
        // Settings from the environment are stored too, because the upgrade may continue in another shell.
        connection: flags.lab === undefined ? { ...reach, 'cluster-kind': cluster.kind } : given,
      });
      const rollout = await warnOfRollout(plan, hosts?.servers ?? []);
      await writeUpgradePlan(file, plan);
      return {
        data: { ...plan, file, checks: looked.checks },
        findings: [...unreadFindings(list), ...(saved?.findings ?? []), ...rollout.findings],
        exits: list.unreadEndpoints !== undefined ? [EXIT.unverifiable] : [],
        next: [
          ...(snapshot === null && plan.from !== plan.to
            ? [command('snapshot save', [], { o: `before-${to}.snap`, ...connection })]
            : []),
          ...rollout.next,
          command('upgrade run', [file]),
          // With fewer voters every restart is an outage, and the preview prints the command that confirms it.
          ...(toleranceOf(list.members).voters < 3 ? [] : [command('upgrade run', [file], { execute: true })]),
        ],
        screen: (style) => upgradePlanLines(plan, looked, style, rollout.findings),
      };
    });
  }
}

/** @throws {RefusedError} For the first obstacle that is not overridden. */
function refuseObstacles({ obstacles }: Preflight, overrides: readonly string[]): void {
  const obstacle = obstacles.find(({ rule, canLift }) => !canLift || !overrides.includes(rule));
  if (obstacle === undefined) return;
  const lift = obstacle.canLift ? `. To do it anyway: --override ${obstacle.rule}` : '';
  throw new RefusedError(obstacle.rule, obstacle.message, `${obstacle.hint}${lift}`);
}
