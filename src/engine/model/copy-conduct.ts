// What a running copy of a product's data does to the outside world, what it starts, and what it needs. Each product
// states this once. A rehearsal tames its copy with it, and a restore drill, which keeps the real settings, cuts or refuses.
import type { SnapshotFileReport } from './snapshot-file.ts';

type Settings = ReadonlyMap<string, string>;

export interface CopyConduct {
  /** What it does outside its cluster as soon as it serves, as sentences about "it". */
  readonly effects: readonly string[];
  /** What those effects mean for an original that still serves. */
  readonly harmToOriginal: readonly string[];
  /** The ways to the original that lie in its settings or in encrypted values, and how to close them. */
  readonly warning: { readonly message: string; readonly fix: string } | null;
  /** The lines of configuration with which a release has as few of those effects as it can. */
  listTamingSettings(version: string): string[];
  /** Null if nothing runs what its data describes. */
  readonly work: ScheduledWork | null;
  /** The services on other machines without which a server with these settings cannot read its data. */
  findKeyServices(settings: Settings): KeyService[];
  /** The ids of the causes in its log that show that it has missed another machine. */
  readonly causesOfIsolation: readonly string[];
  /** The labels that a server may give its own pod. */
  readonly ownLabels: readonly string[];
  /** The oldest release that starts on the data of a snapshot, such as `3.5`. Null if the snapshot does not show it. */
  findOldestRelease(snapshot: SnapshotFileReport): string | null;
}

/** Work that would go on after the copy has been stopped. */
export interface ScheduledWork {
  /** Such as `the jobs of the backup`. */
  readonly what: string;
  /** What would run it beside the server, such as `a Nomad agent`. */
  readonly worker: string;
  /** The names of its programs. */
  readonly programs: readonly string[];
  /** How to keep it from that, as a clause. */
  readonly remedy: string;
  /** Whether a command line of one of those programs is that of a worker. */
  isWorker(words: readonly string[]): boolean;
  /** Whether the server itself would run it, and how to prevent that. */
  findInServer(settings: Settings): { readonly reason: string; readonly remedy: string } | null;
}

export interface KeyService {
  /** Such as `awskms`. */
  readonly type: string;
  /** `host:port`, if the settings name it. */
  readonly address: string | null;
  /** Whether a name or an IP address is that of the service, or of what hands out its credentials. */
  isAt(host: string): boolean;
}

/** A copy that only answers its clients. */
export const PASSIVE_COPY: CopyConduct = {
  effects: [],
  harmToOriginal: [],
  warning: null,
  listTamingSettings: () => [],
  work: null,
  findKeyServices: () => [],
  causesOfIsolation: [],
  ownLabels: [],
  findOldestRelease: () => null,
};
