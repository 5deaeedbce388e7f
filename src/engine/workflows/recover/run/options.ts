import type { RefusedError } from '../../../errors.ts';
import type { Host } from '../../../sites/host.ts';
import type { HostNames } from '../../../sites/named-hosts.ts';
import type { RehearsalServerOptions } from '../../../live/servers/rehearsal.ts';
import type { Progress } from '../../../model/reading.ts';
import type { RunEvent } from '../../../model/run-report.ts';
import type { OpenOptions } from '../../../sites/paths/open.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { ServerHints } from '../../../sites/servers/find-server.ts';
import type { Change } from '../../../operations/change/change.ts';
import type { StartOptions } from '../../../operations/restart/start-server.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import type { WatchedFeed } from '../../repository/feed.ts';
import type { FetchedBackup } from '../../repository/fetch.ts';
import type { Catalog } from '../../repository/history/types.ts';
import type { ObjectStore } from '../../repository/object-store.ts';

/** What `--snapshot` or `--repo` names. */
export interface RunBackup {
  readonly snapshot: SnapshotFileReport | null;
  readonly fetched?: FetchedBackup;
  /** The listing of a repository from which nothing was fetched. */
  readonly catalog?: Catalog;
  /** The members of all clusters that the repository holds, or that were restored from those. */
  readonly kin?: readonly string[];
  /** Set if its newest state was wanted, and would undo a rewind. */
  readonly rewound?: RefusedError | null;
  /** The repository, if the run has opened it itself. */
  readonly store?: ObjectStore;
  /** Set if a shipper was feeding the repository before the hosts were surveyed. */
  readonly feed?: WatchedFeed | undefined;
}

export interface RunOptions {
  readonly hosts: readonly Host[];
  /** How the operator has named the hosts, if not by their targets. */
  readonly names?: HostNames | undefined;
  readonly hints: ServerHints;
  readonly access: ClusterAccess;
  /** The version of this tool. */
  readonly tool: string;
  /** By default, the case of an unfinished run on these hosts, or a new one in the working directory. */
  readonly caseDir?: string | undefined;
  /** It is restored only if no host has more. */
  readonly snapshot?: string | undefined;
  /** `host:path`, if `snapshot` is a temporary copy. */
  readonly snapshotPlace?: string | undefined;
  /** A backup repository that takes the place of `snapshot`, and the file with its private key. */
  readonly repo?: string | undefined;
  /** Set if `repo` is that of a profile. It is then fetched only if its listing shows more than the hosts hold. */
  readonly isRepoOptional?: boolean | undefined;
  /** Set by `prepareRun` while that has not been seen. */
  readonly isRepoUnfetched?: boolean;
  readonly identity?: string | undefined;
  readonly timeline?: number | undefined;
  /** The point in the repository that the cluster goes back to, whatever the hosts hold. */
  readonly beforeMs?: number | undefined;
  readonly until?: number | undefined;
  /** The server program that replays a log. */
  readonly binary?: string | undefined;
  /** The directory in which it does so. By default, that for temporary files. */
  readonly scratch?: string | undefined;
  /** The host whose cluster is kept when the hosts disagree. */
  readonly keep?: string | undefined;
  /** The hosts whose data is set aside, whatever it holds. */
  readonly replace?: readonly string[] | undefined;
  /** The peer address of the source, if it has changed and the host does not show the new one. */
  readonly selfAddress?: string | undefined;
  /** The number of voters at full strength, if it differs from that of the old cluster. */
  readonly targetMembers?: number | undefined;
  /** Whether a damaged member may be the source even if records are lost. */
  readonly salvage?: boolean | undefined;
  /** False if a rebuilt cluster is to get no rules against the old voters. */
  readonly blocksOldVoters?: boolean | undefined;
  readonly bumpRevision?: number | undefined;
  /** Whether restored data gets the password of the operator's user. */
  readonly resetsPassword?: boolean | undefined;
  readonly overrides?: readonly string[] | undefined;
  /** The keys of an encrypted member of the embedded engine. */
  readonly keys?: OpenOptions['keys'];
  /** How to start a server on this machine. Without it, a recovery is not rehearsed. */
  readonly rehearsal?: RehearsalServerOptions | undefined;
  /** Keeps the backup on each host, and fetches only what the decision and the rewrite need. */
  readonly dataOnHosts?: boolean | undefined;
  /** Whether stored values may stay in the case. A preview has this too, although it keeps none. */
  readonly mayKeepCopy?: boolean | undefined;
  /** Whether the values that the check of the source finds damaged are put right in the running cluster. */
  readonly repairsValues?: boolean | undefined;
  readonly unsealCommand?: string | undefined;
  /** Issues certificates for members that get a new id. */
  readonly authorityKey?: string | undefined;
  /** Set if `execute` is not going to be called. */
  readonly isPreview?: boolean;
  /** Set if `execute` follows without a question. The hosts are then locked before they are surveyed. */
  readonly isConfirmed?: boolean;
  /** What was given to `--confirm`. */
  readonly confirm?: string | undefined;
  /** Set if the run is a part of another change, whose lock it shares. It then continues no run of another operator. */
  readonly within?: Change;
  /** Set for a restore drill, which has its own record on the hosts, and takes every change back itself. */
  readonly drill?: {
    /** The ids of all changes on the hosts begin with it. */
    readonly runId: string;
    readonly backup: RunBackup;
    /** Whether the cut stands, or is going to, so that the join settings lead nowhere. */
    readonly isCutOff: boolean;
  };
  /** Receives what goes wrong with the lock or the record, and does not stop the run. */
  readonly onWarning?: ((text: string) => void) | undefined;
  /** Called when a step begins, with `endedAt` null, and when it ends. */
  readonly onEvent?: ((event: RunEvent) => void) | undefined;
  /** Says what a step is waiting for. */
  readonly onWait?: ((text: string) => void) | undefined;
  /** Asks the operator to type a command, for which the run then waits. */
  readonly instruct?: StartOptions['instruct'];
  readonly progress?: Progress | undefined;
}
