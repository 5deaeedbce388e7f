import { type BackupRules, UNUSED_ADDRESS } from '../../live/servers/rehearsal.ts';

const SHOWN_CHARS = 16;

export const backupRules: BackupRules = {
  address: UNUSED_ADDRESS,
  prepare: async () => ({ checks: [], limits: [] }),

  async checkState({ snapshot }, { cluster }, options) {
    const [state] = (await cluster.stateHashes?.(null, options)) ?? [];
    const [found, expected] = [String(state?.hash), String(snapshot.state?.hash)];
    const ok = found === expected;
    const comparison = ok ? 'as in the snapshot' : `the snapshot has ${expected.slice(0, SHOWN_CHARS)}`;
    return [{ name: 'state', ok, detail: `state hash ${found.slice(0, SHOWN_CHARS)}, ${comparison}` }];
  },
};
