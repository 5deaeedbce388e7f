import type { ClusterAccess } from './access.ts';
import type { HostServer } from './find-server.ts';

export interface StartOptions {
  readonly access: ClusterAccess;
  /** The operator's command that unseals a server. It runs on this machine. Without it, the operator is waited for. */
  readonly unsealCommand?: string | undefined;
  readonly timeoutMs: number;
  /** Says what is being waited for. */
  readonly progress?: ((text: string) => void) | undefined;
}

/**
 * Starts servers on the data that they have, all at once, and waits until each one is unsealed and knows a leader.
 * @throws {InspectorError} Naming the host whose server ended or did not get there in time.
 */
export declare function startServers(servers: readonly HostServer[], options: StartOptions): Promise<void>;

export interface JoinOptions extends StartOptions {
  /** The servers that are healthy members now. */
  readonly members: readonly HostServer[];
  /** Under this id the host keeps the settings that are changed. */
  readonly changeId: string;
}

/**
 * Makes the server on a host a healthy voter. Its earlier data must have been set aside. A member that the cluster still
 * lists for this host is removed first. It continues from whatever an interrupted call has left.
 */
export declare function joinHost(
  server: HostServer,
  options: JoinOptions,
): Promise<{ memberId: string; removed: string | null; changedFiles: string[] }>;

/**
 * Changes the settings of a server that is about to start on recovered or restored data as a cluster of one, if they
 * would get in its way now or at a later restart. Returns the files that were changed.
 */
export declare function prepareFirstMember(server: HostServer, changeId: string): Promise<string[]>;

/** The name, id and peer address that the settings of a server give it, as far as they do. */
export declare function configuredIdentity(server: HostServer): Promise<{
  name: string | null;
  id: string | null;
  address: string | null;
}>;
