// What every platform finds out about a server, and what it is told for that.
import type { InspectorError } from '../../errors.ts';
import type { ClusterKind } from '../../live/cluster.ts';
import type { Product } from '../../products/product.ts';
import type { HostData } from '../data.ts';
import type { Host } from '../host.ts';
import type { Service } from '../services/service.ts';
import type { Launch } from '../settings/launch.ts';
import type { ServerFacts } from '../settings/read-settings.ts';
import type { Owner } from './find/installers.ts';
import type { NextStart } from './find/observe.ts';
import type { SettingsSource } from './find/source.ts';

/** What the operator says about the servers. The rest is detected. */
export interface ServerHints {
  /** A unit, manifest, environment file or configuration on each host. */
  readonly from?: string | undefined;
  readonly serviceStop?: string | undefined;
  readonly serviceStart?: string | undefined;
  readonly kind?: ClusterKind | undefined;
  /** A server with this data directory is taken before any other on its host. */
  readonly dataDir?: string | undefined;
  /**
   * For a command that only looks. It gets a server whose data directory is not known, which can then only be asked.
   * With `settings` it also gets one whose settings cannot be read.
   */
  readonly mayLack?: 'data' | 'settings' | undefined;
  /** Tells the operator that a server hung in its shutdown and was killed, or that a unit did not start with it. */
  readonly onKill?: (notice: string) => void;
}

/** The server that is installed on a host, whether it runs or not. All paths are paths on the host. */
export interface HostServer {
  readonly host: Host;
  /** If it runs a fork, this has the title of that. */
  readonly product: Product;
  /** The name of that fork. */
  readonly fork?: string;
  /** The file or directory in which its settings were found. */
  readonly foundIn: string;
  /** While the server runs, these and the `facts` are those of its process. */
  readonly settings: ReadonlyMap<string, string>;
  readonly nextStart?: NextStart;
  /** Translates a path in the settings into a path on the host. @throws {UsageError} When that is not possible. */
  readonly locate: (path: string) => string;
  readonly facts: ServerFacts;
  /** The words that start the program, without its subcommand and flags. Null if it runs in a container or is unknown. */
  readonly program: readonly string[] | null;
  /** The command line that starts it, if that is known. */
  readonly launch?: Launch | undefined;
  readonly data: HostData;
  /** Set if its data cannot be read. Every use of `data`, and every stop, then fails with this error. */
  readonly dataGap?: DataGap;
  /** The data directory with which it was started, if its files have been moved from there to that of `data`. */
  readonly movedFrom?: string;
  /** Lists the processes that are certainly its own. Absent in a container. */
  readonly findPids?: () => Promise<number[]>;
  readonly service: Service;
  /** Its systemd unit, if that is not started at boot. */
  readonly disabledUnit?: string;
  /** What an operator who only looks at the cluster should know about this server, as a sentence. */
  readonly notice?: string;
  /** What its settings can be read from again, if that is more than `foundIn`. */
  readonly source?: SettingsSource;
  /** Set if an installer manages it. It is then only read. */
  readonly owner?: Owner;
}

/** Why the data of a server cannot be read. */
export interface DataGap {
  /**
   * - `settings`: they cannot be read, so even its address is a guess.
   * - `directory`: they do not show the data directory.
   * - `in-memory`: it has none.
   * - `no-volume`: the directory ends with its container or pod.
   * - `barred`: the way in which it is run keeps the tool away.
   */
  readonly kind: 'settings' | 'directory' | 'in-memory' | 'no-volume' | 'barred';
  readonly error: InspectorError;
}
