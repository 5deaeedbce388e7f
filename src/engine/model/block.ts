/** A voter of the cluster before its rebuild, as the members of the rebuilt one remember it. */
export interface BlockedVoter {
  readonly name: string;
  readonly ip: string;
  /** The port at which it expects its peers. */
  readonly port: number;
  /**
   * - `lost`: the run has not reached it.
   * - `waiting`: its server is stopped, and its data is set aside when its turn to join comes.
   * - `original`: it serves the cluster of which this one is a deliberate copy.
   */
  readonly kind: 'lost' | 'waiting' | 'original';
  /** False if the product rejects old voters by itself, or the operator has asked for no rules. */
  readonly isBlocked: boolean;
}

/** What the host of one member has. */
export interface Block {
  readonly voters: readonly BlockedVoter[];
  /**
   * - `stands`: the rules are in force, or are loaded before the server can start.
   * - `open`: it has no rules, because none is needed or possible.
   * - `fallen`: something has removed the rules, or a change of them was interrupted.
   * - `damaged`: its record cannot be read.
   */
  readonly state: 'stands' | 'open' | 'fallen' | 'damaged';
  /** Its directory on the host. Null if there is none. */
  readonly directory: string | null;
}

export const NO_BLOCK: Block = { voters: [], state: 'open', directory: null };

const keyOf = ({ ip, port }: BlockedVoter): string => `${ip} ${port}`;

/** Lists each voter once. A later entry replaces an earlier one, but never takes its rules away. */
export function mergeVoters(voters: readonly BlockedVoter[]): BlockedVoter[] {
  const merged = new Map<string, BlockedVoter>();
  for (const voter of voters)
    merged.set(keyOf(voter), { ...voter, isBlocked: voter.isBlocked || merged.get(keyOf(voter))?.isBlocked === true });
  return [...merged.values()].sort((a, b) => keyOf(a).localeCompare(keyOf(b), 'en', { numeric: true }));
}

/** Whether a host has to be written to before its block is that of these voters. A damaged one is never just lifted. */
export function differsFrom({ voters, state }: Block, wanted: readonly BlockedVoter[]): boolean {
  const outline = (list: readonly BlockedVoter[]): string =>
    mergeVoters(list)
      .map((voter) => `${keyOf(voter)} ${voter.isBlocked}`)
      .join();
  return state === 'fallen' || outline(voters) !== outline(wanted);
}

/** Whether a host that cannot block these voters has to be refused. Those that wait are stopped, and soon emptied. */
export function needsRules(voters: readonly BlockedVoter[]): boolean {
  return voters.some(({ kind, isBlocked }) => isBlocked && kind !== 'waiting');
}

export function showVoter({ name, ip }: Pick<BlockedVoter, 'name' | 'ip'>): string {
  return name === ip ? ip : `${name} (${ip})`;
}
