import { unlessFailed } from '../../../live/failures.ts';
import type { TokenState } from '../../../live/status-reader.ts';
import { showDuration } from '../../../model/measure-words.ts';
import type { ClusterLink } from '../shipping/cluster-link.ts';

const LOOK_MS = 15_000;
const HINT = 'Put a new token into its file, which is read again by itself. A token from a variable needs a restart';

/** Vault's log is shipped without a token, so one that has ended would otherwise show only when a snapshot is needed. */
export class TokenKeeper {
  private kind: TokenState['kind'] = 'hidden';
  private token: string | null = null;
  private lookAt = 0;
  /** Whether this token has looked itself up before. */
  private wasVisible = false;

  /** @param logsIn Whether a new connection gets a new token. */
  constructor(
    private readonly link: ClusterLink,
    private readonly logsIn: boolean,
  ) {}

  get isInDanger(): boolean {
    return this.kind === 'ending' || this.kind === 'rejected';
  }

  /** Returns a warning when the token has got into danger. */
  async look(): Promise<{ message: string; hint: string } | null> {
    using borrowed = await unlessFailed(this.link.borrow());
    if (borrowed?.cluster.renewToken === undefined) return null;
    if (borrowed.cluster.token === this.token && performance.now() < this.lookAt) return null;
    if (borrowed.cluster.token !== this.token) this.wasVisible = false;
    this.token = borrowed.cluster.token;
    const state = await unlessFailed(borrowed.cluster.renewToken());
    const leftMs = state !== null && 'leftMs' in state ? state.leftMs : Infinity;
    this.lookAt = performance.now() + Math.min(LOOK_MS, leftMs / 4);
    // Only a lookup that succeeds, or another token, ends the danger.
    if (state === null || (state.kind === 'hidden' && this.wasVisible && this.isInDanger)) return null;
    this.wasVisible ||= 'leftMs' in state;
    const isNews = state.kind !== this.kind;
    this.kind = state.kind;
    if (this.isInDanger && this.logsIn) borrowed.suspect();
    if (!this.isInDanger || !isNews || this.logsIn) return null;
    const message =
      state.kind === 'rejected'
        ? 'the token has expired or was revoked, so no snapshot can be taken'
        : `the token expires in ${showDuration(leftMs)}, and cannot be renewed`;
    return { message, hint: HINT };
  }
}
