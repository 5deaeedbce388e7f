// The member that is to be examined. `local-subject.ts` and `host-subject.ts` find it, and `gather-facts.ts` reads it.
import type { RefusedError } from '../../../errors.ts';
import type { DoctorCheck } from '../../../model/doctor-check.ts';
import type { ServerProfile } from '../../../model/host-rules.ts';
import type { HostData } from '../../../sites/data.ts';
import type { ServerProgram } from '../../../sites/examine/machine.ts';
import type { OwnerListing } from '../../../sites/examine/owners.ts';
import type { Host } from '../../../sites/host.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { DirectoryFacts, HostFacts } from './host-facts.ts';
import type { Member } from './member-checks.ts';
import type { ServerFacts } from './server-checks.ts';

export interface Subject {
  readonly host: Host;
  /** The data directory, or the check that says why none is known. */
  readonly directory: SubjectDirectory | DoctorCheck;
  readonly kind: HostFacts['kind'];
  readonly profile: ServerProfile | null;
  /** Null if the server is not running or not visible. */
  readonly pid: number | null;
  /** The shell of the operator, if the server could be started from it. */
  readonly shellPid?: number;
  readonly visibleProcesses: HostFacts['visibleProcesses'];
  /** Whether the server is known to see the mounts of the host. */
  readonly sharesMounts: boolean;
  /** The name or number of the user that its settings name. */
  readonly configuredUser?: string | undefined;
  /** The user of the server, if that may only have been inferred from the owner of its directory. */
  readonly likelyUser?: string | undefined;
  readonly program: ServerProgram | null;
  readonly setup: Pick<Member, 'product' | 'usualPorts' | 'config' | 'launch' | 'configurationFile'>;
  /** Null if no server is known. */
  readonly server: SubjectServer | null;
}

export interface SubjectServer {
  /** Null if its settings do not show how to ask it. */
  readonly contact: Parameters<ClusterAccess['ask']>[0] | null;
  readLog(lines: number): Promise<string | null>;
  readEnd?(): Promise<ServerFacts['end']>;
  readLastCopy(): Promise<ServerFacts['lastCopy']>;
  /** Why its unit cannot be started. */
  findBlock?(): Promise<RefusedError | null>;
}

export interface SubjectDirectory extends Pick<DirectoryFacts, 'isConfigured' | 'assumption' | 'hasKnownLaunch'> {
  readonly files: Pick<HostData, 'host' | 'dataDir' | 'walDir' | 'only'>;
  /** The user of this command, if that user may not write in it. */
  readonly deniedUid: number | null;
  /** Returns the data, and the kind of server that such data belongs to. */
  readData(isRunning: boolean, state: OwnerListing['state']): Promise<Pick<HostFacts, 'data' | 'profile'>>;
}
