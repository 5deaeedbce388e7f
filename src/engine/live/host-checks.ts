import type { DoctorCheck } from '../model/doctor-check.ts';
import type { Finding } from '../model/finding.ts';
import type { MemberReading } from '../model/reading.ts';
import type { Cause } from '../model/troubles.ts';
import type { KeyPairFiles } from './client-listener.ts';
import type { ServerDescription } from './join-rules.ts';

/** What `doctor host` reads from the settings of one product's server, and how it compares them with the data. */
export interface HostChecks {
  certificates(server: ConfiguredServer): Promise<ConfiguredCertificate[]>;
  /** Empty if the settings do not tell, so that the usual ports are assumed. */
  listeners(
    server: Pick<ConfiguredServer, 'settings' | 'readConfiguration' | 'hostname'>,
  ): Promise<ConfiguredListener[]>;
  compare(server: ConfiguredServer, data: StoredMember): Promise<Comparison>;
}

/** A server on this machine or on a host. Its settings are empty if they are unknown. */
export interface ConfiguredServer extends ServerDescription {
  /** The name of its program, if a command line shows it. */
  readonly program: string | undefined;
  readonly isRunning: boolean;
  /** Translates a path in the settings into one on the machine. Null if it exists only inside a container. */
  locate(path: string | null): string | null;
  /** Reads the first of its configuration files. Null if it has none. */
  readConfiguration(): Promise<{ readonly file: string; readonly text: string } | null>;
  /** Null if neither the tag of an image nor the program tells. */
  version(): Promise<ProgramVersion | null>;
  /** Gets a page from the server's machine, with a client certificate of that machine. Null if there is no answer. */
  fetch(url: string, pair: KeyPairFiles | null): Promise<string | null>;
}

export interface ProgramVersion {
  readonly version: string;
  /** The image or the executable, as it is named in a sentence. */
  readonly source: string;
  /** Set if the settings do not name the program, and it was taken from PATH. */
  readonly isGuess: boolean;
}

/** `empty` means that there is no Raft data, and `unread` that there may be some that was not read. */
export type StoredMember = MemberReading | 'empty' | 'unread';

export interface Comparison {
  readonly checks: readonly DoctorCheck[];
  /** The reader's findings that these checks already report, or that the settings make irrelevant. */
  readonly explained: readonly Finding[];
  /** The findings that have a more exact cause than damaged data. */
  readonly causeOfRule?: Readonly<Record<string, Cause>>;
}

export interface ConfiguredListener {
  /** `host:port` or a URL. */
  readonly address: string;
  /** Set if a running server may not have opened it yet, as when it is sealed. */
  readonly opensLater?: true;
}

/** One certificate of a server. All paths are paths on its machine. */
export interface ConfiguredCertificate {
  /** The name of its check, such as `certificate` or `peer-certificate`. */
  readonly name: string;
  readonly certificate: string;
  readonly key: string | null;
  /** The authority that must have issued it. */
  readonly ca: string | null;
  /** Other authorities that the server loads with it. They have to exist and be valid. */
  readonly trusts?: readonly string[];
  /** The host names, addresses and URIs that it must have. */
  readonly names?: readonly string[];
  /** Names that the settings suggest. A missing one is a warning. */
  readonly likelyNames?: readonly string[];
  /** Where the running server presents it. Absent if it does not, or the settings do not tell. */
  readonly shownAt?: CertificatePort | undefined;
  /** Set if the settings do not name the file, so that it is checked only if it exists. */
  readonly isOptional?: true;
  /** Set if the file holds authorities, of which one has to be valid. */
  readonly isAuthority?: true;
  /** Set if another program than the server uses it. */
  readonly usedBy?: string;
  /** How to get a new one, if there is a usual way. */
  readonly renewal?: string;
  /** Once this one has expired, so have others. This then takes the place of the renewal of each. */
  readonly wholeRenewal?: { readonly advice: string; readonly line?: string };
  /** Set if it has nothing to do with the server. It is then only a warning, and only when it has expired. */
  readonly isNeighbour?: true;
}

export interface CertificatePort {
  /** The `host:port` that the server binds to. */
  readonly address: string;
  /** The byte that announces TLS, on a port that also takes other protocols. */
  readonly firstByte?: number;
  /** What the server reads again at SIGHUP. All else takes a restart. */
  readonly reloads: readonly ('certificate' | 'authority')[];
}

/** Whether a setting is on, as Go's `ParseBool` reads it. */
export function isOn(value: string | null | undefined): boolean {
  return /^(?:1|t|true)$/i.test(value ?? '');
}
