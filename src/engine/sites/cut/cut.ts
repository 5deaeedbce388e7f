// The cut keeps the copy of a restore drill away from everything but its own members and the operator.
import type { Forecast } from '../../model/forecast.ts';
import type { HostServer } from '../servers/find-server.ts';

/** The servers of one drill. They are all on one platform, and may be running or stopped. */
export type CutServers = readonly HostServer[];

export interface CutRequest {
  /** What else may be reached, from `--allow-address` and `--allow-server-address`. */
  readonly allowed: readonly AllowedAddress[];
  readonly overrides?: readonly string[] | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Tells the operator what to do while the cut waits for that. */
  readonly onWarning?: ((text: string) => void) | undefined;
}

export interface AllowedAddress {
  /** A name, an IP address, or a network such as `10.0.8.0/24`. */
  readonly host: string;
  /** Null for all ports. */
  readonly port: number | null;
  /** Set if it is meant for the restored server. Otherwise it is for its host, where the platform has one to cut. */
  readonly isForServer?: boolean;
}

export interface CutForecast extends Forecast {
  /** What the cut is made with, such as `nftables rules on each host`. */
  readonly means: string;
  /** Why it is already known that no cut can be proven here, or null. */
  readonly gap: string | null;
  /** Those of the allowed addresses that the copy itself could reach. */
  readonly open: readonly AllowedAddress[];
}

export interface CutProof {
  readonly isProven: boolean;
  /** What the probe has tried and seen, or why it proves nothing. It is a clause without a full stop. */
  readonly detail: string;
  /** What stays reachable in any case, such as `the DNS servers of the hosts`. */
  readonly exceptions: readonly string[];
}

/** What one server shows of a drill. */
export interface CutState {
  readonly host: string;
  /** The text that `impose` was given, or null. */
  readonly record: string | null;
  /** Whether all that `impose` has put in place is still there, or is put back before the server can start. */
  readonly stands: boolean;
  /** Whether `lift` has anything to remove. */
  readonly hasRemains: boolean;
}

/** How a platform makes the cut. `impose` and `lift` can be interrupted anywhere, and repeated. */
export interface Cut {
  /** It only reads. */
  forecast(servers: CutServers, request: CutRequest): Promise<CutForecast>;
  /**
   * Stores the record beside the servers, and then makes as much of the cut as the platform can. The cut outlasts this
   * process, a restart of a server and a reboot: no server starts without it. This tool still reaches the servers.
   */
  impose(servers: CutServers, request: CutRequest, record: string): Promise<void>;
  /**
   * Tries connections from the network of each server. It sends nothing to the cluster of the backup.
   * @param onIdle May be called once, when the probe only waits for answers that must not come.
   */
  probe(servers: CutServers, request: CutRequest, onIdle?: () => void): Promise<CutProof>;
  /** Says why the cut does not apply to the servers that now run, or returns null. Absent if it applies to any. */
  findEscape?(servers: CutServers): Promise<string | null>;
  /**
   * It only reads, and is fast where there is no drill, because every `recover run` calls it.
   * @throws {InspectorError} If it cannot tell.
   */
  read(servers: CutServers): Promise<CutState[]>;
  /**
   * Ends what stopped servers have started, so that nothing of a copy meets the network. Absent where a stop does that.
   * @throws {InspectorError} If a process is left.
   */
  endProcesses?(servers: CutServers): Promise<void>;
  /** Removes the cut, and then the record. It starts and stops no server that it can leave as it is. */
  lift(servers: CutServers): Promise<void>;
}
