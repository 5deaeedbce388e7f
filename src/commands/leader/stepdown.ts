import { Flags } from '@oclif/core';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../../cli/frame/change-command.ts';
import { withCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { withChanges } from '../../cli/cluster/changes.ts';
import { stepdownLines } from '../../cli/render/cluster.ts';
import type { Style } from '../../cli/render/style.ts';
import { RefusedError } from '../../engine/errors.ts';
import { memberNamed, nameOf } from '../../engine/live/member-list.ts';
import { chooseTarget, requireLeader, type StepdownReport } from '../../engine/live/leader-gap.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { command, withFlags } from '../../engine/model/command.ts';
import { textFlag } from '../../cli/flags/common.ts';
import { listAfterElection } from '../../engine/cluster/election.ts';
import { findChanges } from '../../engine/operations/change/connected-cluster.ts';
import { moveLeadership } from '../../engine/workflows/membership/move-leadership.ts';

interface StepdownData {
  state: 'preview' | 'done' | 'already';
  /** Whether this run changed anything. */
  changed: boolean;
  before: { leader: string; term: number };
  /** Null in a preview. */
  after: { leader: string; term: number } | null;
  /** Longest time without an answered request around the change; null in a preview. */
  gapMs: number | null;
  target: string;
  overrides: string[];
}

const TIMEOUT_MS = 10_000;
const MAX_LAG_ENTRIES = 1000;

export default class LeaderStepdown extends ChangeCommand<StepdownData> {
  static override summary = 'Move the leadership to another voter';
  static override description = `Without --execute, this command only previews the change. Without --to, the most
up-to-date voter becomes leader. Vault chooses its next leader itself. Consul needs version 1.15 or later, and Nomad
1.7.

It also measures how long the cluster was unavailable: it reads every 5 ms during the change and reports the longest
gap. Writes are unavailable for the same time.

Refusals (exit 4): target-lagging if the new leader is more than --max-lag behind (you can override this),
transfer-target if it is down or not a voter, and no-leader.`;
  static override examples = ['--host etcd-1,etcd-2,etcd-3 --to etcd-2', '--statefulset vault/vault --execute'];
  static override commonFlags = ['host', 'statefulset', 'endpoint', 'to', 'execute'];
  static override flags = {
    to: textFlag('<id>', 'The member that should become leader'),
    'max-lag': Flags.integer({
      min: 0,
      default: MAX_LAG_ENTRIES,
      helpValue: '<entries>',
      summary: 'Refuse a new leader that is more than this many entries behind',
    }),
    ...changeFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<StepdownData>> {
    const { flags } = await this.parse(LeaderStepdown);
    const overrides = this.checkOverrides(OVERRIDES['leader stepdown']);
    const timeoutMs = this.globals.timeout ?? TIMEOUT_MS;
    return withCluster(flags, async (opened) => {
      const { cluster, isLab, connection } = opened;
      const list = await listAfterElection(cluster, { timeoutMs });
      await opened.compareHosts(list);
      if (flags.to !== undefined && cluster.choosesLeader === false)
        throw new RefusedError(
          'transfer-target',
          `${cluster.kind} chooses the next leader by itself`,
          'Leave out --to',
        );
      const asked = flags.to === undefined ? null : (memberNamed(list, flags.to)?.id ?? flags.to);
      const chosen = chooseTarget(list, asked, flags['max-lag'], overrides);
      const { target } = chosen;
      const before = { leader: requireLeader(list), term: list.term };
      const again = command('leader stepdown', [], {
        ...connection,
        to: cluster.choosesLeader === false ? undefined : nameOf(list, target),
        override: [...overrides],
      });
      const severe = overrides.size > 0 ? `a rule is lifted: ${[...overrides].join(', ')}` : null;
      const screen = (style: Style, done: StepdownReport | null = null): string[] =>
        stepdownLines(list, cluster.kind, chosen, done, style);
      if (target === list.leader)
        return {
          data: { state: 'already', changed: false, before, after: before, gapMs: 0, target, overrides: [] },
          screen,
        };
      const consent = await consentTo({ ...flags, clusterId: list.clusterId, isLab, severe, preview: screen });
      if (consent === 'preview') {
        const preview: Answer<StepdownData> = {
          data: {
            state: 'preview',
            changed: false,
            before,
            after: null,
            gapMs: null,
            target,
            overrides: [...overrides],
          },
          next: [withFlags(again, executeFlags(list.clusterId, severe !== null && !isLab))],
          screen,
        };
        return withChanges(preview, await findChanges(opened, list));
      }
      const done = await moveLeadership(opened, list, target, {
        timeoutMs,
        progress: (text) => this.progress(0, 0, text),
        onBegin: () => this.changing(command('leader show', [], connection)),
      });
      const { after, gapMs } = done;
      return {
        data: { state: 'done', changed: true, before: done.before, after, gapMs, target, overrides: [...overrides] },
        next: [command('member list', [], connection)],
        screen: (style) => screen(style, done),
      };
    });
  }
}
