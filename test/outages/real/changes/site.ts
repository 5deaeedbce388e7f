// What a story needs of the place where the servers run. Hosts and pods are both counted from 1.
import type { ChangeRecord } from '../../../../src/engine/model/change-record.ts';
import type { Running } from '../../../hosts/bed/processes.ts';
import type { Stage } from '../stage.ts';
import type { ChangeStory } from './story.ts';

export interface Site {
  /** All that the operators name, with a spare one. */
  readonly hosts: readonly number[];
  /** The flags that name them. */
  readonly flags: string;
  /** The same with their addresses, where those can name them. */
  readonly otherFlags: string;
  readonly commandLimitMs: number;
  readonly note: Stage['note'];
  name(n: number): string;
  /** The name by which the cluster lists the server. */
  memberName(n: number): string;

  /** Starts a line of shell in a directory of the laptop. It adds `--json`, and what only the operator knows. */
  start(directory: string, line: string): Running;
  /** The flags that a refusal offers, filled in by somebody who knows where the data is. */
  answer(line: string, hint: string): Promise<string | null>;
  /** The flags of `upgrade plan` for a restart. */
  planFlags(hasHook: boolean): Promise<string>;

  /** Writes the first keys, and causes the outage that the change is to repair. */
  prepare(story: ChangeStory): Promise<void>;
  kill(n: number): Promise<void>;
  /** A Vault stays sealed. */
  restart(n: number): Promise<void>;
  powerOff(n: number): Promise<void>;
  powerOn(n: number): Promise<void>;
  /** Starts the server, and unseals a Vault. */
  revive(n: number): Promise<void>;

  readRecords(): Promise<ChangeRecord[]>;
  /** The servers that can take part in an election. */
  listUp(): Promise<number[]>;
  listVoters(via: number): Promise<number[]>;
  /** For each host, a word that changes when its server is restarted. */
  listProcesses(): Promise<string[]>;
  /** Whether exactly these hosts vote, and all serve the same keys. */
  isWhole(hosts: readonly number[]): Promise<boolean>;

  /** Writes a new key, and says whether it was acknowledged. */
  write(via: number): Promise<boolean>;
  listAcknowledged(): readonly string[];
  /** The acknowledged keys that the cluster does not serve, or, if there is none, that no disk holds. */
  listMissing(): Promise<string[]>;
}
