import { Args, Flags } from '@oclif/core';
import { liveFlags } from '../../cli/cluster/live-command.ts';
import { readRetention, repoReadFlags, repoWriteFlags, requireRepo, retentionFlags } from '../../cli/data/flags.ts';
import { openMetrics } from '../../cli/data/shipper-metrics.ts';
import { readEncryptionChoice, withWaysOn } from '../../cli/data/storing.ts';
import { loginFlags, openWatchedCluster } from '../../cli/data/watched-cluster.ts';
import {
  checkFlag,
  durationFlag,
  flagsIn,
  givenFlags,
  globalFlags,
  textFlag,
  type Values,
} from '../../cli/flags/common.ts';
import { encryptionFlags } from '../../cli/flags/encryption.ts';
import { hiddenCommand } from '../../cli/flags/join.ts';
import { rehearsalFlags } from '../../cli/flags/rehearsal.ts';
import { type Answer, StreamCommand } from '../../cli/frame/base-command.ts';
import { toolProgram } from '../../cli/practice/lab-frame.ts';
import { UsageError } from '../../engine/errors.ts';
import { command } from '../../engine/model/command.ts';
import { printable } from '../../engine/model/control-characters.ts';
import { showSize, showTime } from '../../engine/model/measure-words.ts';
import { hideSecrets } from '../../engine/model/secrets.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { showDestination } from '../../engine/workflows/repository/destination.ts';
import { openRepository } from '../../engine/workflows/repository/open.ts';
import { encryptTo } from '../../engine/workflows/repository/encryption.ts';
import { KnownPlace } from '../../engine/workflows/repository/known-place.ts';
import { PinnedStore } from '../../engine/workflows/repository/pinned-store.ts';
import {
  type ProtectEvent,
  type ProtectOptions,
  Protector,
} from '../../engine/workflows/repository/protection/protector.ts';
import { describeFailure, watchStart } from '../../engine/workflows/repository/protection/start-watch.ts';
import { ShipperUnit } from '../../engine/workflows/repository/protection/unit.ts';
import { ClusterLink } from '../../engine/workflows/repository/shipping/cluster-link.ts';
import { openLocalMember } from '../../engine/workflows/repository/shipping/member.ts';
import { RemoteMembers } from '../../engine/workflows/repository/shipping/remote-members.ts';
import type { HistoryStart } from '../../engine/workflows/repository/shipping/states.ts';

const SHORTEST_MS = {
  interval: 50,
  'snapshot-every': 1000,
  'snapshots-only-every': 1000,
  'rehearse-every': 1000,
} as const;

const REASONS: Readonly<Record<HistoryStart, string>> = {
  first: 'there was no log to continue',
  gap: 'the member or the repository lacks something that a restore needs',
  restored: 'the cluster no longer continues the stored log',
  'upgraded-or-recovered': 'the cluster was upgraded, recovered or given new unseal keys',
  'undecodable-entry': 'an entry cannot be decoded, so it is not known whether a restore can replay it',
  'new-keys': 'the encryption keys have changed',
};

/** These are passed on to `snapshot rehearse`. */
const proofFlags = {
  identity: repoReadFlags.identity,
  binary: rehearsalFlags.binary,
  'unseal-command': rehearsalFlags['unseal-command'],
  'machine-module': rehearsalFlags['machine-module'],
  ...encryptionFlags,
};

type TimedEvent = ProtectEvent & { time: string };
type FlagValues = Values<typeof SnapshotFollow.flags>;

export default class SnapshotFollow extends StreamCommand<null> {
  static override summary = 'Back up a cluster continuously, to a directory or to S3';
  static override description = `Stores a snapshot in the repository, and then uploads each committed log entry until
you stop it. If asked, it also takes periodic snapshots, prunes, and proves a restore on a real server.

With --host, --statefulset or --container, it reads the log from outside, and changes the member when one fails. Nothing
is installed on the servers. Where no log can be read, as with only --endpoint, it stores snapshots alone.

With a directory, it reads the log of a member on this machine. Run one on each member with --standby, and name the
endpoints of all members. Only one instance ships at a time, and another takes over when it fails.

A new repository in a bucket needs --recipient or --no-encryption, unless it is for Vault, whose data is sealed.

After a restart, it continues where the repository ends. It keeps trying if a server or the repository does not answer,
and reads renewed credentials by itself.

With --json, or when the output is a pipe, it prints one line of JSON for each event. --verbose adds each upload.`;
  static override examples = [
    '--host etcd-1,etcd-2,etcd-3 --repo s3://backups/etcd --recipient age1... --snapshot-every 24h',
    '--statefulset vault/vault --repo s3://backups/vault',
    '/var/lib/etcd --repo /backups/etcd --standby --profile prod # Run this on the host of a member',
  ];
  static override usage = 'snapshot follow [<dir>] --repo <repository> [flags]';
  static override commonFlags = ['repo', 'host', 'statefulset', 'recipient', 'snapshot-every', 'keep-within'];
  static override args = {
    dir: Args.string({ description: 'Data directory of a member on this machine', parse: refuseRemoteDirectory }),
  };
  static override flags = {
    'snapshot-every': durationFlag({ summary: 'Time between snapshots (1h without a log)' }),
    'snapshots-only-every': durationFlag({ summary: 'Use this period instead where no log can be read' }),
    ...retentionFlags,
    'rehearse-every': durationFlag({ summary: 'Prove a restore on a real server this often' }),
    check: checkFlag("Your own check in each of those proofs, with the product's client pointed at the copy"),
    'wal-dir': textFlag('<dir>', 'WAL directory, if it is outside the data directory'),
    interval: durationFlag({ summary: 'Time between two uploads (default 1s)' }),
    standby: Flags.boolean({ summary: 'Wait while another instance is running, and take over when it fails' }),
    metrics: textFlag('<host:port>', 'Serve Prometheus metrics at this address'),
    ...repoWriteFlags,
    ...proofFlags,
    'rehearse-token-file': flagsIn('VAULT').text('<file>', 'Token for the restored copy (default: that of the backup)'),
    ...loginFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<null>> {
    const unit = ShipperUnit.take(process.env);
    const tell = async (error: unknown): Promise<never> => {
      await unit?.notify(describeFailure(error));
      throw error;
    };
    const follow = await this.prepare(unit).catch(tell);
    async function* events(): AsyncGenerator<TimedEvent> {
      try {
        yield* follow();
      } catch (error) {
        await tell(error);
      }
    }
    async function* frames(): AsyncGenerator<string[]> {
      for await (const event of events()) yield [`${showTime(event.time)}  ${printable(describeEvent(event))}`];
    }
    return { data: null, screen: () => [], live: { mode: 'append', rows: events, frames } };
  }

  private async prepare(unit: ShipperUnit | null): Promise<() => AsyncGenerator<TimedEvent>> {
    const { args, flags } = await this.parse(SnapshotFollow);
    const address = flags.metrics ?? (unit === null ? undefined : process.env['RAFT_INSPECTOR_METRICS'] || undefined);
    const hasMetrics = address !== undefined || unit?.directory !== undefined;
    checkFlags(flags, args.dir);
    const options = { ...this.readOptions(flags), watchesHealth: hasMetrics, provesStart: unit?.isAwaited === true };
    const repo = requireRepo(flags);
    const store = new PinnedStore(await openRepository(repo), await KnownPlace.of(repo, options.overrides));
    const typed = command('snapshot follow', [args.dir], {
      ...givenFlags(SnapshotFollow.flags, flags),
      ...givenFlags({ timeout: globalFlags.timeout }, this.globals),
      check: flags.check?.map(hideSecrets),
      'unseal-command': hiddenCommand(flags['unseal-command']),
      'encryption-key-command': hiddenCommand(flags['encryption-key-command']),
      override: options.overrides,
    });
    const { stopped, globals } = this;
    this.stopAtTimeout();

    return async function* () {
      const local = args.dir === undefined ? undefined : await openLocalMember(args.dir, flags['wal-dir']);
      await encryptTo(options.recipients ?? []);
      const link = new ClusterLink(() => openWatchedCluster(flags, local));
      const protector = new Protector(store, link, local ?? new RemoteMembers(), options);
      const metrics = hasMetrics ? await openMetrics(address, unit, protector, flags) : null;
      const ended = new AbortController();
      if (unit !== null && options.provesStart)
        watchStart(protector, unit, ended.signal).catch((error: unknown) => protector.fail(error));
      try {
        for await (const event of protector.run(stopped))
          if (globals.verbose || event.event !== 'shipped') yield { time: new Date().toISOString(), ...event };
      } catch (error) {
        throw withWaysOn(error, typed);
      } finally {
        ended.abort();
        metrics?.close();
        await link.close();
      }
      // A script that limits the time must not take a run that stored nothing for a backup.
      if (globals.timeout !== undefined && protector.startFailure !== null) throw protector.startFailure;
    };
  }

  private readOptions(flags: FlagValues): ProtectOptions {
    const { 'rehearse-every': everyMs, scratch } = flags;
    const passedOn = {
      ...givenFlags(proofFlags, flags),
      'token-file': flags['rehearse-token-file'],
      check: flags.check,
    };
    return {
      overrides: [...this.checkOverrides(OVERRIDES['snapshot follow'])],
      intervalMs: flags.interval,
      isStandby: flags.standby === true,
      recipients: readEncryptionChoice(flags),
      logsIn: flags['login-role'] !== undefined,
      snapshotEveryMs: flags['snapshot-every'],
      snapshotsOnlyEveryMs: flags['snapshots-only-every'],
      retention: readRetention(flags),
      rehearsal:
        everyMs === undefined
          ? undefined
          : { everyMs, program: toolProgram(this.config.root), tool: this.config.version, scratch, flags: passedOn },
    };
  }
}

async function refuseRemoteDirectory(word: string): Promise<string> {
  if (parseHostPath(word) === null) return word;
  throw new UsageError(
    `${word} is on another host, and this command takes a path on this machine`,
    `Leave it out, and name the cluster with --host, --statefulset or --container. If you mean a local path, write ${shellQuote(`./${word}`)}`,
  );
}

function checkFlags(flags: FlagValues, directory: string | undefined): void {
  for (const name of ['interval', 'snapshot-every', 'snapshots-only-every', 'rehearse-every'] as const)
    if ((flags[name] ?? Infinity) < SHORTEST_MS[name])
      throw new UsageError(`--${name} is too short`, `Give at least ${SHORTEST_MS[name]}ms`);
  if (flags.check !== undefined && flags['rehearse-every'] === undefined)
    throw new UsageError('--check belongs to the scheduled proofs, and there are none', 'Add --rehearse-every 7d');
  if (directory === undefined && flags['wal-dir'] !== undefined)
    throw new UsageError(
      '--wal-dir belongs to a data directory on this machine',
      "Leave it out. On a host, the server's settings name it",
    );
  if (flags['login-role'] === undefined && (flags['login-path'] ?? flags['login-token-file']) !== undefined)
    throw new UsageError('no role to log in to was given', 'Add --login-role <role>');
}

function describeEvent(event: ProtectEvent): string {
  switch (event.event) {
    case 'destination':
      return showDestination(event);
    case 'snapshot':
      if (event.reason === 'scheduled') return `Stored a snapshot at entry ${event.index}.`;
      return `Stored a snapshot at entry ${event.index}, because ${REASONS[event.reason]}. Shipping the log after it.`;
    case 'resumed':
      return `Continuing the log after entry ${event.index}.`;
    case 'shipped':
      return `Shipped entries ${event.from}-${event.index}, ${showSize(event.bytes)}.`;
    case 'caught-up':
      return `The backup is up to date, at entry ${event.index}.`;
    case 'standby':
      return `Waiting, because ${event.message}.`;
    case 'reading':
      return `Reading the log of ${event.member}.`;
    case 'pruned':
      return `Pruned the repository, and ${event.message}.`;
    case 'rehearsed':
      return `Proved a restore: ${event.message}.`;
    case 'snapshots-only':
    case 'problem':
      return `WARNING  ${event.message}. ${event.hint}.`;
  }
}
