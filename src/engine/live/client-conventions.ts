import type { OthersQuestion, VoterAnswer } from '../model/other-voters.ts';
import type { ReplicatedEntry } from '../model/reading.ts';
import type { Route } from '../system/route.ts';
import type { ClientListener } from './client-listener.ts';
import type { ClusterKind } from './cluster.ts';
import type { Connection, PemTexts } from './connection.ts';
import type { AskEndpoint } from './endpoint-state.ts';

/** How long an endpoint has to answer when its product is being detected. */
export const DETECT_MS = 1500;

/** The names of the environment variables that a product's own command line client reads. */
export interface ClientVariables {
  /** The first of these that is set wins. The last is the usual one. */
  readonly endpoints?: readonly string[];
  /** Set if the client takes one URL, and not a list. */
  readonly takesOneEndpoint?: true;
  /** Other variables that change where or how the client connects, such as a proxy. This tool does not read them. */
  readonly detours?: readonly string[];
  /** A boolean that keeps the client from following redirects. Only a product whose followers redirect has one. */
  readonly noRedirects?: string;
  /** Selects a part of a cluster that the servers which this tool starts do not have. */
  readonly missingOnOwnServers?: string;
  /** The authority: a file, else the PEM text itself, else a directory of files. */
  readonly cacert?: string;
  readonly caText?: string;
  readonly caDirectory?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly token?: string;
  /** Takes precedence over `token`, unless the file is empty. */
  readonly tokenFile?: string;
  /** Where the client's login leaves its token, which is used last: a file in the home directory, or a variable's. */
  readonly login?: { readonly file: string; readonly variable: string };
  /** Holds `name:password`, or only the name. */
  readonly user?: string;
  readonly password?: string;
  readonly serverName?: string;
  /** A boolean that turns on TLS for every endpoint. */
  readonly wantsTls?: string;
  /** Only a product that has this variable accepts `--region`. */
  readonly region?: string;
  readonly namespace?: string;
  readonly partition?: string;
  /** A domain whose SRV records list the members. */
  readonly discovery?: string;
  /** A fork reads the same variables under its own prefix. Its name wins if it is set, even to an empty value. */
  readonly fork?: { readonly prefix: string; readonly replaces: string };
  /** True if the client keeps to plain HTTP at an address without a scheme, although its variables name certificates. */
  readonly certificatesLeavePlain?: boolean;
}

/** The operator's credentials and endpoints, for asking the other voters. */
export interface OthersAccess {
  /** Presented to servers that ask for a certificate. */
  readonly tls: PemTexts | null;
  /** Presented at peer ports instead, if these have an authority of their own. */
  readonly peerTls?: PemTexts | null;
  readonly route?: Route | undefined;
  /** The client endpoints from the plan or the command line. */
  readonly endpoints: readonly string[];
  /** For etcd with authentication on. */
  readonly user: { readonly name: string; readonly password: string } | null;
  /** For the HTTP API of Consul, Nomad and Vault. It is sent to `endpoints` only. */
  readonly token: string | null;
  readonly serverName?: string | null;
}

export type AskVoters = (question: OthersQuestion, access: OthersAccess, signal: AbortSignal) => Promise<VoterAnswer[]>;

/** What shows whether a cluster will let this tool change its members. */
export interface CredentialFacts {
  readonly settings: ReadonlyMap<string, string>;
  /** Reaches one server, with the credentials that the tool would use. */
  readonly connection: Connection;
  readonly isServing: boolean;
  /** Whether a member of the serving cluster is going to be removed. */
  readonly removesMembers: boolean;
  /** A copy on this machine of the data that the cluster is going to start on. */
  readonly dataDir: string | null;
  readonly backup?: BackupToRestore;
  /** Where the server of a rehearsal serves a copy of that backup. */
  readonly copyEndpoint?: string | undefined;
}

export interface BackupToRestore {
  /** The unpacked snapshot. */
  readonly file: string;
  /** Whether the restored data is going to get the password of the connection. */
  readonly resetsPassword: boolean;
  /** The entries that are going to be replayed on the snapshot. */
  entries(): Iterable<ReplicatedEntry>;
  /**
   * Replays them, if the product does that beforehand, which can take long. The file exists until `work` has ended.
   * Null in a preview that would have to use a host for this.
   */
  readonly withResult: (<T>(work: (file: string) => Promise<T>) => Promise<T>) | null;
  readRecords(onRecord: (type: string, key: string, value: Uint8Array) => void): Promise<void>;
}

export interface MissingCredentials {
  readonly reason: string;
  readonly hint: string;
  /** False if the cluster may accept the tool nevertheless. */
  readonly isCertain: boolean;
  /** Set if a reset of the password in the restored data removes the obstacle. */
  readonly isOtherPassword?: true;
}

/** Returns what is missing, or null if nothing is known to be. It only reads. */
export type CredentialCheck = (facts: CredentialFacts) => Promise<MissingCredentials | null>;

/** How clients find the servers of a product and authenticate to them. */
export interface ClientConventions {
  /** Where a default installation serves clients on its own host, or null if there is no default. */
  readonly localEndpoint: string | null;
  readonly variables: ClientVariables;
  /** A script that lets a flag of the product's client win over its variable, if that client refuses to get both. */
  readonly wrapper?: { readonly program: string; readScript(): string };
  /** The forms of an endpoint that are accepted besides `host:port` and `http(s)://host:port`. */
  readonly endpointForms: readonly ('url-without-port' | 'unix-socket')[];
  /** True if a member serves clients at the address where the other members reach it. */
  readonly usesPeerAddress: boolean;
  /** True if TLS is always mutual, so that a client needs the CA, a certificate and a key. */
  readonly needsMutualTls: boolean;
  /** A `fixed` token is read once. A `renewable` one is read again for every call. */
  readonly token: 'none' | 'fixed' | 'renewable';
  /** Probes the endpoints in this product's protocol. Returns the kind that the answers reveal, or null. */
  detect(connection: Connection, timeoutMs?: number): Promise<ClusterKind | null>;
  /** Finds the port for clients in the settings of a server. Returns null if they name no TCP port. */
  readListener(settings: ReadonlyMap<string, string>): ClientListener | null;
  /** Loads the function that asks one server about itself. */
  loadAskEndpoint(): Promise<AskEndpoint>;
  /** Loads the function that asks the voters listed in a data directory whether they are running. */
  loadAskVoters(): Promise<AskVoters>;
  /** Set if the data holds the passwords of users, so that a restore can set one. */
  readonly storesPasswords?: true;
  /** Absent if a server that answers this tool also lets it change the members. */
  loadCredentialCheck?(): Promise<CredentialCheck>;
}
