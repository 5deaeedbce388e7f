import { Args, Flags } from '@oclif/core';
import { liveFlags, openCluster, type OpenedCluster } from '../../cli/cluster/live-command.ts';
import { repoWriteFlags, requireRepo } from '../../cli/data/flags.ts';
import { durationFlag, textFlag, type Values } from '../../cli/flags/common.ts';
import { type Answer, StreamCommand } from '../../cli/frame/base-command.ts';
import { UsageError } from '../../engine/errors.ts';
import { showSize, showTime } from '../../engine/model/measure-words.ts';
import { DEFAULT_KIND } from '../../engine/products/index.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { openRepository } from '../../engine/workflows/repository/catalog.ts';
import { encryptTo } from '../../engine/workflows/repository/encryption.ts';
import { Follower, type FollowEvent } from '../../engine/workflows/repository/follow.ts';
import type { HistoryStart } from '../../engine/workflows/repository/shipper.ts';
import {
  type BackedUpCluster,
  openMember,
  type ShippedMember,
  toBackedUpCluster,
} from '../../engine/workflows/repository/source.ts';

const SHORTEST_INTERVAL_MS = 50;

const REASONS: Readonly<Record<HistoryStart, string>> = {
  first: 'there was no log to continue',
  gap: 'the member or the repository lacks something that a restore needs',
  restored: 'the cluster no longer continues the stored log',
  'upgraded-or-recovered': 'the cluster was upgraded, recovered or given new unseal keys',
  'new-keys': 'the encryption keys have changed',
};

export default class SnapshotFollow extends StreamCommand<null> {
  static override summary = 'Back up a cluster continuously, to a directory or to S3';
  static override description = `Stores a snapshot in the repository, and then uploads each committed log entry until
you stop it. Run it on the host of a member. It only reads the data directory.

After a restart, even on another member, it continues where the repository ends. It takes a new snapshot if entries are
missing or the cluster was restored. If the server or the repository does not answer, it keeps trying.

Name the endpoints of all members, so that it notices when its own member falls behind. Only one instance writes to a
repository at a time. Run one on each member with --standby, and another takes over when a host is lost.

With --json, or when the output is a pipe, it prints one line of JSON for each event. --verbose adds each upload.`;
  static override examples = [
    '/var/lib/etcd --repo /backups/etcd --endpoint etcd-1:2379,etcd-2:2379,etcd-3:2379 # Run this on the host of a member',
    '/var/lib/etcd --repo s3://backups/etcd --recipient age1... --standby --profile prod',
  ];
  static override usage = 'snapshot follow <dir> --repo <repository> [flags]';
  static override commonFlags = ['repo', 'endpoint', 'recipient', 'standby', 'metrics'];
  static override args = {
    dir: Args.string({ required: true, description: 'Data directory of a member on this machine' }),
  };
  static override flags = {
    'wal-dir': textFlag('<dir>', 'WAL directory, if it is outside the data directory'),
    interval: durationFlag({ summary: 'Time between two uploads (default 1s)' }),
    standby: Flags.boolean({ summary: 'Wait while another instance is running, and take over when it fails' }),
    metrics: textFlag('<host:port>', 'Serve Prometheus metrics at this address'),
    ...repoWriteFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<null>> {
    const { args, flags } = await this.parse(SnapshotFollow);
    const overrides = [...this.checkOverrides(OVERRIDES['snapshot follow'])];
    const { interval: intervalMs, standby: isStandby, recipient: recipients, scratch, metrics } = flags;
    if ((intervalMs ?? Infinity) < SHORTEST_INTERVAL_MS)
      throw new UsageError('--interval is too short', `Give at least ${SHORTEST_INTERVAL_MS}ms`);
    const store = await openRepository(requireRepo(flags));
    const { stopped, globals } = this;
    this.stopAtTimeout();

    async function* events(): AsyncGenerator<FollowEvent & { time: string }> {
      const cleanups: (() => unknown)[] = [];
      const member = await openMember(args.dir, flags['wal-dir']);
      await encryptTo(recipients ?? []);
      const connect = async (): Promise<BackedUpCluster> => {
        const opened = await openClusterOf(member, flags);
        const status = await opened.openStatusReader();
        cleanups.push(opened.close, () => status.close());
        return toBackedUpCluster({ ...opened, ask: status.ask }, { scratch });
      };
      const follower = new Follower(store, member, connect, { intervalMs, isStandby, recipients, overrides });
      try {
        if (metrics !== undefined) {
          const { serveMetrics } = await import('../../engine/workflows/repository/metrics.ts');
          cleanups.push(await serveMetrics(metrics, follower, store.location));
        }
        for await (const event of follower.run(stopped))
          if (globals.verbose || event.event !== 'shipped') yield { time: new Date().toISOString(), ...event };
      } finally {
        for (const cleanUp of cleanups.toReversed()) await cleanUp();
      }
      // A script that limits the time must not take a run that stored nothing for a backup.
      if (globals.timeout !== undefined && follower.startFailure !== null) throw follower.startFailure;
    }
    async function* frames(): AsyncGenerator<string[]> {
      for await (const event of events()) yield [`${showTime(event.time)}  ${describeEvent(event)}`];
    }
    return { data: null, screen: () => [], live: { mode: 'append', rows: events, frames } };
  }
}

/** A server that is down cannot be detected, so the data directory then tells the product. */
async function openClusterOf({ product }: ShippedMember, flags: Values<typeof liveFlags>): Promise<OpenedCluster> {
  const opened = await openCluster(flags, { looks: true });
  const isGuess = opened.cluster.kind === DEFAULT_KIND && (flags['cluster-kind'] ?? flags.lab) === undefined;
  if (!isGuess || product.name === DEFAULT_KIND) return opened;
  await opened.close();
  return openCluster({ ...flags, 'cluster-kind': product.name }, { looks: true });
}

function describeEvent(event: FollowEvent): string {
  switch (event.event) {
    case 'snapshot':
      return `Stored a snapshot at entry ${event.index}, because ${REASONS[event.reason]}. Shipping the log after it.`;
    case 'resumed':
      return `Continuing the log after entry ${event.index}.`;
    case 'shipped':
      return `Shipped entries ${event.from}-${event.index}, ${showSize(event.bytes)}.`;
    case 'caught-up':
      return `The backup is up to date, at entry ${event.index}.`;
    case 'standby':
      return `Waiting, because ${event.message}.`;
    case 'problem':
      return `WARNING  ${event.message}. ${event.hint}.`;
  }
}
