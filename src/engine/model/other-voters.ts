import type { StoreName } from './member-report.ts';

/** A voter of the cluster that a disk belongs to. */
export interface OtherVoter {
  readonly id: string;
  readonly name: string | null;
  /** The voter's peer addresses, as stored in the data. */
  readonly addresses: readonly string[];
  /** The voter's client addresses, if the data contains them. */
  readonly clientAddresses: readonly string[];
}

/** The voters to probe, and what is known about their cluster. */
export interface OthersQuestion {
  readonly store: StoreName;
  readonly product: string | null;
  readonly clusterId: string | null;
  readonly voters: readonly OtherVoter[];
  /** For all of them together. */
  readonly timeoutMs: number;
}

/**
 * What became of asking one voter. `lives`: an answer named this cluster and this member. `foreign`: an answer named
 * another cluster. `unidentified`: something answers there, and it said neither. `silent`: nothing answers.
 */
export interface VoterAnswer {
  readonly id: string;
  readonly life: 'lives' | 'foreign' | 'unidentified' | 'silent';
  /** The address that answered; null when silent. */
  readonly address: string | null;
  /** Completes "something answers at <address>, "; empty for the rest. */
  readonly detail: string;
  /** The voters as the running cluster has them. They differ from the disk's if members changed after it stopped. */
  readonly voters?: readonly OtherVoter[];
}

/** Asks all of them at once and settles in time, whatever they do. It only looks, and never rejects. */
export type AskOthers = (question: OthersQuestion) => Promise<readonly VoterAnswer[]>;
