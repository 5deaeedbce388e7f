// What `doctor host` can find out about a machine. `gather-facts.ts` reads it.
import type { DoctorCheck } from '../../../model/doctor-check.ts';
import type { ServerProfile } from '../../../model/host-rules.ts';
import type { ClockFacts } from '../../../sites/examine/clock.ts';
import type { FileSystemFacts } from '../../../sites/examine/file-system.ts';
import type { Listener } from '../../../sites/examine/listeners.ts';
import type { OwnerListing } from '../../../sites/examine/owners.ts';
import type { FileLimit, ResourceFacts } from '../../../sites/examine/resources.ts';
import type { SetAside } from '../../../sites/examine/set-aside.ts';
import type { SyncTimes } from '../../../sites/examine/syncs.ts';
import type { Member, MemberData } from './member-checks.ts';
import type { ServerFacts } from './server-checks.ts';

/** A machine and the member on it. Reading these facts changes nothing. */
export interface HostFacts {
  /** The member's data directory, or the check that says why no member was found. */
  readonly directory: DirectoryFacts | DoctorCheck;
  /** The kind of server, or the name of the store if it has no host rules. Null if nothing shows it. */
  readonly kind: string | null;
  readonly profile: ServerProfile | null;
  readonly member: Member;
  readonly data: MemberData;
  /** The member's server, if it is running and visible. */
  readonly pid: number | null;
  /** Which processes can be seen. With `own`, the server may be among those of other users. */
  readonly visibleProcesses: 'all' | 'own' | 'none';
  readonly server: ServerFacts;
  readonly clock: ClockFacts | null;
  /** Null if neither a server nor a shell that would start it is there to be asked. */
  readonly openFiles: { readonly limit: FileLimit | null; readonly whose: 'server' | 'shell' } | null;
  readonly resources: ResourceFacts;
  /** Null if the system does not list its sockets. */
  listeners(ports: ReadonlySet<number>): Promise<readonly Listener[] | null>;
  /** Null if the machine has no such user. */
  uidOf(user: string): number | null;
  nameOf(uid: number): string;
}

/** The part of those facts that a container has. */
export interface ContainerFacts extends Pick<HostFacts, 'server' | 'data'> {
  /** Null if only its server was examined. */
  readonly member: Member | null;
  /** Null if its volume was not read. */
  readonly fileSystem: FileSystemFacts | null;
  readonly setAside?: readonly SetAside[];
  /** If only its server was examined, the certificates that it has not loaded. */
  readonly unloaded?: readonly DoctorCheck[];
}

export interface DirectoryFacts {
  readonly path: string;
  /** Whether the settings of a server name it, and not only the operator. */
  readonly isConfigured: boolean;
  /** Set if the paths in those settings depend on a guess. */
  readonly assumption?: string | undefined;
  /** The user as which a stopped server would be started, if its settings tell that. */
  readonly configuredUid: number | null;
  /** Whether the server's unit or manifest is known, which starts it as root unless it names a user. */
  readonly hasKnownLaunch: boolean;
  /** The user of this command, if the directory is empty and that user may not write in it. */
  readonly deniedUid: number | null;
  readonly listing: OwnerListing;
  /** The disk that holds the log, which may differ from that of the data directory. Null if there is no directory. */
  logDisk(): Promise<LogDisk | null>;
  setAside(): Promise<readonly SetAside[]>;
}

export interface LogDisk {
  readonly directory: string;
  /** Its figures, or why there are none. */
  readonly fileSystem: FileSystemFacts | string;
  /** Writes a temporary file there, and removes it. Returns the times, or why there are none. */
  measureSyncs(): Promise<SyncTimes | string>;
}
