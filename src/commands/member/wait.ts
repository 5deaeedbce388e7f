import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { readCluster, liveFlags, type OpenedCluster } from '../../cli/cluster/live-command.ts';
import { memberIdArg } from '../../cli/flags/member.ts';
import { escapeControl } from '../../cli/frame/escape.ts';
import { readClaim } from '../../engine/operations/change/claim.ts';
import { mayStillRun } from '../../engine/operations/change/hooks.ts';
import { waitForMember } from '../../engine/operations/members/run.ts';
import { waitUntilSafeToStop } from '../../engine/operations/members/safe-to-stop.ts';
import { productNamed } from '../../engine/products/index.ts';
import { type LiveMember, type MemberList, memberNamed, nameOf, unknownMember } from '../../engine/live/member-list.ts';
import { command } from '../../engine/model/command.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';
import { showDuration } from '../../engine/model/measure-words.ts';
import { findChanges, recordsOf } from '../../engine/operations/change/connected-cluster.ts';

interface MemberWaitReport {
  member: LiveMember;
  waitedMs: number;
}

const TIMEOUT_MS = 60_000;
const STABLE_MS = 2000;

export default class MemberWait extends BaseCommand<MemberWaitReport> {
  static override summary = 'Wait until a member has caught up, or may be stopped';
  static override description = `A member has caught up when it has every entry that was committed when the command
started. Exits 6 if that takes longer than --timeout (default 1m), and 4 if the member does not exist.

With --safe-to-stop, it waits until the other voters are a majority that works and has caught up, and no other change is
running. That is meant for a loop of your own, such as an Ansible play with serial: 1. It reserves nothing. With --host,
the member may be named by its host.`;
  static override examples = [
    'etcd-4 --host etcd-1,etcd-2,etcd-3,etcd-4',
    'etcd-2 --safe-to-stop --timeout 5m --host etcd-1,etcd-2,etcd-3',
    'etcd-4 --timeout 5m --endpoint etcd-1:2379',
  ];
  static override commonFlags = ['safe-to-stop', 'host', 'statefulset', 'endpoint', 'timeout'];
  static override args = { id: memberIdArg };
  static override flags = {
    'safe-to-stop': Flags.boolean({ summary: 'Wait until the majority can do without this member' }),
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<MemberWaitReport>> {
    const { args, flags } = await this.parse(MemberWait);
    return readCluster(flags, async (opened) => {
      const { cluster, connection } = opened;
      const timeoutMs = this.globals.timeout ?? TIMEOUT_MS;
      if (flags['safe-to-stop']) return this.awaitSafety(opened, args.id, timeoutMs);
      const id = productNamed(cluster.kind).membership.assignsIds
        ? (memberNamed(await cluster.memberList({ timeoutMs }), args.id)?.id ?? args.id)
        : args.id;
      const { list, member, waitedMs } = await waitForMember(cluster, id, { timeoutMs, ...REAL_CLOCK });
      await opened.compareHosts(list);
      const name = productNamed(cluster.kind).membership.assignsIds ? nameOf(list, member.id) : member.id;
      return {
        data: { member, waitedMs },
        next:
          member.role === 'learner' && !productNamed(cluster.kind).membership.joinsByItself
            ? [command('member promote', [name], connection)]
            : [],
        screen: (style) => [
          `${style.good('OK')}  ${escapeControl(name)} is healthy and caught up, entry ${member.matchIndex}` +
            style.dim(`  after ${showDuration(waitedMs)}`),
        ],
      };
    });
  }

  private async awaitSafety(opened: OpenedCluster, word: string, timeoutMs: number): Promise<Answer<MemberWaitReport>> {
    const { cluster, hosts } = opened;
    const findOnHost =
      hosts &&
      (await import('../../engine/operations/observe/probes.ts').then(({ memberFinderOn }) =>
        memberFinderOn(word, hosts),
      ));
    const memberIn = (list: MemberList): LiveMember => {
      const member = memberNamed(list, word) ?? findOnHost?.(list);
      if (member === undefined) throw unknownMember(list, word);
      return member;
    };
    const { list, member, waitedMs } = await waitUntilSafeToStop(cluster, {
      ...REAL_CLOCK,
      timeoutMs,
      stableMs: productNamed(cluster.kind).upgrade?.stableMs ?? STABLE_MS,
      memberIn,
      findChanges: (now) => findRunningChange(opened, now),
      progress: (text) => this.progress(0, 0, text),
    });
    this.clearProgress();
    await opened.compareHosts(list);
    return {
      data: { member, waitedMs },
      screen: (style) => [
        `${style.good('OK')}  the majority can do without ${escapeControl(nameOf(list, member.id))} now` +
          style.dim(`  after ${showDuration(waitedMs)}`),
      ],
    };
  }
}

async function findRunningChange(opened: OpenedCluster, list: MemberList) {
  const [{ isRunning, findings }, { found }, key] = await Promise.all([
    findChanges(opened, list),
    recordsOf(opened, list),
    readClaim(opened.cluster),
  ]);
  const hooks = [key?.claim?.hook, ...Object.values(found).map(({ hook }) => hook)].filter(mayStillRun);
  return { running: isRunning ? (findings[0]?.message ?? 'another change is running') : null, hooks };
}
