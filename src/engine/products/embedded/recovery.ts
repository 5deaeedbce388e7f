import { PASSIVE_COPY } from '../../model/copy-conduct.ts';
import { APPENDS_TO_LOG, type ProductRecovery, type StoreRecovery } from '../../disk/recovery-description.ts';
import { HOST_ADVICE, RETURNING_VOTERS } from './recover/host-advice.ts';

export const storeRecovery: StoreRecovery = {
  targets: [
    {
      // Begins a new lineage in one transaction.
      kind: 'native',
      ...APPENDS_TO_LOG,
      canKeepBeyondLog: true,
      load: async () => (await import('./recover/target.ts')).nativeTarget,
    },
  ],
  salvage: null,
  honorsFenceFile: true,
  reportsProgram: false, // any service can embed the engine
  layout: { directories: ['raft', 'snapshots', 'state'], movableLog: null, keyFiles: [], spareFiles: [/^ballast$/] },
  async findDataRoot(place) {
    const found = (await import('./disk/data-dir.ts')).findNativeDir(place);
    return found === null || found.state === null ? null : found.root;
  },
  findMemberFiles: () => Promise.resolve(null),
  detachCopy: null,
  checkFence: () => Promise.resolve(),
  async restoreRecipe({ format }, request, from) {
    return format === 'native' ? (await import('./recover/restore.ts')).nativeRecipe(request, from) : null;
  },
};

export const productRecovery: ProductRecovery = {
  hostAdvice: HOST_ADVICE,
  returningVoters: RETURNING_VOTERS,
  startBarriers: [],
  copy: PASSIVE_COPY,
  cachingPrograms: [],
  holdsOnlyDefaults: null,
  foundsWithoutRevision: false,
  loadHousekeepingTest: null,
  forcingCutsLog: false,
  valueCheck: null,
  dataDirSetting: 'dataDir:',
  localApi: null,
  exampleEndpoint: '<host:port>',
  startFlags: () => null,
  planFindings: () => [],
  // Peers and clients connect to the same address.
  async findEndpoint({ parameters, cluster, outcome }) {
    const planned = parameters['address'];
    const address =
      typeof planned === 'string'
        ? planned
        : cluster.members.find((member) => member.id === outcome.memberId?.replace(/-g\d+$/, ''))?.addresses[0];
    if (address === undefined || !/^(?:\[[0-9A-Fa-f:.%]+\]|[^\s:/@[\]]+):\d+$/.test(address)) return null;
    // The engine requires TLS on every interface but loopback.
    const { isLoopback } = await import('../../raft/node/config-schema.ts');
    return { address, isGuess: false, needsCertificates: !isLoopback(address) };
  },
  readClientAddresses: () => Promise.resolve(new Map()),
};
