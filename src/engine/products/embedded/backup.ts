import { type BackupRules, UNUSED_ADDRESS } from '../../live/servers/rehearsal.ts';

const SHOWN_CHARS = 16;
const NOT_COMPARED = "The service's state was loaded, but not compared. Query it with --check";

export const backupRules: BackupRules = {
  address: UNUSED_ADDRESS,
  prepare: async ({ machineModule }) => (machineModule === undefined ? [] : [NOT_COMPARED]),

  async checkState({ snapshot, machineModule }, { cluster }, options) {
    const [state] = (await cluster.stateHashes?.(null, options)) ?? [];
    const [found, expected] = [String(state?.hash), String(snapshot.state?.hash)];
    const ok = found === expected;
    // The hash of a service's machine is taken over from the snapshot, so it shows only that the restore ended.
    if (ok && machineModule !== undefined)
      return [{ name: 'state', ok, detail: 'the state machine restored the snapshot' }];
    const comparison = ok ? 'as in the snapshot' : `the snapshot has ${expected.slice(0, SHOWN_CHARS)}`;
    return [{ name: 'state', ok, detail: `state hash ${found.slice(0, SHOWN_CHARS)}, ${comparison}` }];
  },
};
