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

/** What is said about a cause. A `Cause` has the general sentences, and a `Reading` those for one case. */
export type Advice = Pick<Cause, 'summary' | 'check' | 'repair'>;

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

/**
 * What a message is about. That decides which events end its condition, and how it ranks.
 * - `start`: the server has ended, or cannot go on.
 * - `lasting`: a fault that remains while the server has a leader.
 * - `alarm`: an alarm, which also outlasts a restart.
 * - `link`: servers refuse each other.
 * - `seal`, `join`: the server is sealed, or is not a member.
 * - `election`: the server itself finds no leader. `leader`: a request has found none.
 * - `peer`: another member does not answer.
 * - `speed`: something took too long.
 * - `client`: one client has failed, which says little about the cluster.
 */
export type Topic =
  | 'start'
  | 'lasting'
  | 'alarm'
  | 'link'
  | 'seal'
  | 'join'
  | 'election'
  | 'leader'
  | 'peer'
  | 'speed'
  | 'client';

export interface KnownMessage {
  /** A part of a record. `…` stands for any text. Case, spaces, quotes and backslashes do not count. */
  readonly text: string;
  /**
   * A server ends with a `fatal` message. A `fault` names a cause. A `symptom` has many causes, and also appears for a
   * moment at every start and election. A `lasting` fault remains while the server has a leader.
   */
  readonly weight: 'fatal' | 'lasting' | 'fault' | 'symptom';
  readonly topic: Topic;
  /** The most likely comes first. */
  readonly causes: readonly [Cause, ...Cause[]];
  /**
   * Of the messages in one record, the one with the most weight counts, and then the longest. A `general` message gives
   * way to one that names the reason. A `decisive` one says that the reason is not about the server's own disk or
   * peers.
   */
  readonly precedence?: 'general' | 'decisive';
  /** Set for a place in a stack trace. It counts only if the crash names no reason. */
  readonly isInStack?: true;
  /** Set if it is logged once, when a state changes. Others are repeated for as long as their condition lasts. */
  readonly isOnce?: true;
  /**
   * Set if it is also logged whenever a pod returns under its name at a new address, so that it shows nothing there.
   */
  readonly isUsualInPods?: true;
  /** A sentence for a record that does not show by itself what is wrong. */
  readonly note?: string;
}

/**
 * What a record can show besides a fault.
 * - `start`: one of the first records of each start. `running`: the start has succeeded.
 * - `stop`: a shutdown that was asked for. The errors that follow it mean nothing.
 * - `leader`: the server has a leader. `follower`: it has stopped leading or campaigning.
 * - `joined`, `unsealed`, `disarmed`: it has become a member, is unsealed, or an alarm has ended.
 * - `peer`: the peer that it names is back, or is no longer a member.
 * - `served`: a client has got an answer.
 * - `installed`: it has installed a snapshot from its leader, or as the leader has to send one.
 */
export type LogEvent =
  | 'start'
  | 'running'
  | 'stop'
  | 'leader'
  | 'follower'
  | 'joined'
  | 'unsealed'
  | 'disarmed'
  | 'peer'
  | 'served'
  | 'installed';

/**
 * What the words of a record, or another record of its member, add to the cause of a known message. The first reading
 * that fits counts.
 */
export interface Reading {
  /** It fits a record whose most likely cause is one of these. */
  readonly of: readonly Cause[];
  /** The record must match this. */
  readonly record?: RegExp;
  /** Its member must also have logged one of these texts. */
  readonly clues?: readonly string[];
  /** Its member must have logged none of these. */
  readonly unless?: readonly string[];
  /** Replaces the possible causes. */
  readonly causes?: KnownMessage['causes'];
  /** These three replace the sentences of the first cause. */
  readonly summary?: string;
  readonly check?: string;
  readonly repair?: string;
  /** Set if it only says what the log leaves open, which a look at the server settles. */
  readonly isForLogAlone?: true;
}

/** Explains records that a healthy server logs too. It is shown if no fault is open. */
export interface LogNote {
  readonly clues: readonly string[];
  readonly sentence: string;
}

/** What is known about the log of one product, and about those of its clients. All texts are like that of a message. */
export interface LogRules {
  readonly messages: readonly KnownMessage[];
  readonly readings?: readonly Reading[];
  readonly notes?: readonly LogNote[];
  /** What usually stops this server if the operator has not. */
  readonly unwantedStops?: string;
  readonly events: Readonly<Partial<Record<LogEvent, readonly string[]>>>;
  /** Records that tell this product from the others. */
  readonly signature: RegExp;
  /** Records that only a fork of this product writes, and the name of that fork. */
  readonly fork?: { readonly name: string; readonly signature: RegExp };
  /** Records that look like a known message and are none, such as those about the programs that it runs. */
  readonly ignores: readonly string[];
  /** Records about a client's connection. A fault in one of them is that client's. */
  readonly ofClients: readonly string[];
  /** The first group that matches is the id or the address of the other member that a record is about. */
  readonly peer: RegExp;
  /** The same for the member that wrote it, if every record names that. */
  readonly member?: RegExp;
}

function messageOf(weight: KnownMessage['weight'], topic: Topic) {
  return (text: string, ...causes: [Cause, ...Cause[]]): KnownMessage => ({ text, weight, topic, causes });
}

export const fatal = messageOf('fatal', 'start');
export const lasting = messageOf('lasting', 'lasting');
export const fault = messageOf('fault', 'link');
export const alarm = messageOf('fault', 'alarm');
export const sealFault = messageOf('fault', 'seal');
export const clientFault = messageOf('fault', 'client');
export const sealed = messageOf('symptom', 'seal');
export const outsider = messageOf('symptom', 'join');
export const election = messageOf('symptom', 'election');
export const leaderless = messageOf('symptom', 'leader');
export const peerDown = messageOf('symptom', 'peer');
export const slow = messageOf('symptom', 'speed');
export const ofClient = messageOf('symptom', 'client');

export const general = (message: KnownMessage): KnownMessage => ({ ...message, precedence: 'general' });
export const inStack = (message: KnownMessage): KnownMessage => ({ ...general(message), isInStack: true });
export const decisive = (message: KnownMessage): KnownMessage => ({ ...message, precedence: 'decisive' });
export const once = (message: KnownMessage): KnownMessage => ({ ...message, isOnce: true });
export const usualInPods = (message: KnownMessage): KnownMessage => ({ ...message, isUsualInPods: true });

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
  /** Set if the cause is only a symptom, and nothing has shown its reason. The evidence then quotes the last errors. */
  readonly isReasonUnknown?: true;
}
