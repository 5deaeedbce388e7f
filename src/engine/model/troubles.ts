// What can be wrong with a server, and how its log shows it. docs/troubleshooting.md is generated from these tables.
import type { ShellCommand } from './command.ts';

export interface Cause {
  /** Scripts rely on it. */
  readonly id: string;
  /** What is wrong. This and the next two are sentences without their last full stop. */
  readonly summary: string;
  /** What tells it apart from the other causes of a message. */
  readonly check: string;
  readonly repair: string;
  /**
   * How the server comes back.
   * - `recover`: `recover run` is the whole repair.
   * - `replace`: the same, but the server needs new data, even if its own looks intact.
   * - `restart`: something has to be corrected, and takes effect at the next start.
   * - `itself`: it works as soon as the repair is made.
   */
  readonly returns: 'recover' | 'replace' | 'restart' | 'itself';
  /** The repair on a host, if it takes no decision. It must do no harm where the log was misread. */
  readonly remedy?: (site: RepairSite, logLine: string) => Remedy | null;
}

/** A server that runs directly on a host. */
export interface RepairSite {
  /** How the host is reached. */
  readonly target: string;
  readonly product: string;
  /** Null without systemd. */
  readonly unit: string | null;
  readonly program: string | null;
  readonly user: string | null;
  /** The id under which the cluster lists it, unless a healthy server has that id. */
  readonly vacantId: string | null;
  readonly dataDir: string;
  readonly settings: ReadonlyMap<string, string>;
  /** The files and directories from which it reads its settings. */
  readonly settingsPaths: readonly string[];
}

export type Remedy =
  /** Runs as root. `test` is a script and its arguments, and succeeds if the command would change nothing. */
  | (ShellCommand & { readonly test: readonly [script: string, ...args: string[]] })
  /** Lines to add to the section `[Service]` of its unit. */
  | { readonly unitLines: readonly string[] }
  /** Files below the data directory, which are the same on all servers. */
  | { readonly copies: readonly string[] };

export interface KnownMessage {
  /** A part of the line, in any case. `…` stands for any text. */
  readonly text: string;
  /**
   * A server ends with a `fatal` message. A `fault` names a cause. A `symptom` has many causes, and also appears for a
   * moment at every start and election. A `lasting` fault remains while the server has a leader.
   */
  readonly weight: 'fatal' | 'lasting' | 'fault' | 'symptom';
  /** The most likely comes first. */
  readonly causes: readonly [Cause, ...Cause[]];
  /** Set if it is also logged whenever a pod returns under its name at a new address, so that it shows nothing there. */
  readonly isUsualInPods?: true;
}

/** What is known about the log of one product. */
export interface LogRules {
  /** A line counts for the first message that it matches. */
  readonly messages: readonly KnownMessage[];
  /** Lines that tell this product from the others. */
  readonly signature: RegExp;
  /** Lines that only a fork of this product writes, and the name of that fork. */
  readonly fork?: { readonly name: string; readonly signature: RegExp };
  /** One of the first lines of each start. */
  readonly starts: RegExp;
  /** The line with which it begins a shutdown that it was asked for. What follows until the next start means nothing. */
  readonly stops: RegExp;
  /** Lines about the programs that it runs. */
  readonly ignores?: RegExp;
  /** A line that shows that the server has got a leader. */
  readonly serves: RegExp;
}

function withWeight(weight: KnownMessage['weight']) {
  return (text: string, ...causes: [Cause, ...Cause[]]): KnownMessage => ({ text, weight, causes });
}

export const fatal = withWeight('fatal');
export const lasting = withWeight('lasting');
export const fault = withWeight('fault');
export const symptom = withWeight('symptom');

/** The one thing that `doctor` finds most urgent. */
export interface Diagnosis {
  /** The id of a `Cause`. */
  readonly cause: string;
  readonly summary: string;
  /** The hosts or members that have this fault. Empty if it is one of the whole cluster. */
  readonly servers: readonly string[];
  readonly evidence: readonly string[];
  /** What has to be done. The commands are in `next`. */
  readonly repair: string;
  /** What could not be confirmed, and what else may be the cause. */
  readonly unconfirmed: readonly string[];
}
