import { GENERAL_HOST_ADVICE } from '../../src/engine/model/old-members.ts';
import type { Product } from '../../src/engine/products/product.ts';

/** The running side of the toy. A store can do without it, by listing no products in its family. */
export const product: Product = {
  name: 'toy',
  title: 'Toy',
  client: {
    localEndpoint: null,
    variables: {},
    endpointForms: [],
    usesPeerAddress: true,
    needsMutualTls: false,
    token: 'none',
    detect: () => Promise.resolve(null),
    readListener: () => null,
    loadAskEndpoint: () => Promise.resolve(() => Promise.resolve()),
    loadAskVoters: () => Promise.resolve(() => Promise.resolve([])),
  },
  membership: {
    assignsIds: false,
    joinsByItself: true,
    startsBeforeAdd: true,
    rejoinsWithOldId: false,
    hasPeerUrls: false,
    rejoinMs: 1000,
    beforeRemoval: null,
    joinSettings: (_list, { id, address }) => [`--id ${id}`, `--listen ${address}`],
    startCommand: (settings) => [`toy ${settings.join(' ')}`],
    guesses: 'none',
    joinChanges: (_list, { id }) => ({ id }),
    joinSteps: () => [],
  },
  loadJoinRules: async () => ({
    identity: async ({ settings }) => ({
      name: null,
      id: settings.get('id') ?? null,
      address: settings.get('listen') ?? null,
    }),
    mayFoundCluster: async () => false,
    newIdentityRisk: async () => null,
    firstSettings: async () => new Map(),
    async joinSettings({ settings }) {
      const id = settings.get('id') ?? '';
      return { member: { id, name: id, address: settings.get('listen') ?? '' }, changes: new Map() };
    },
    initialise: null,
    introduce: null,
    seal: null,
  }),
  upgrade: null,
  health: {
    waitsForEveryEndpoint: false,
    parseVitals: null,
    privilegedUser: null,
    versionQuery: { argument: '--version', pattern: /toy (\S+)/ },
    certificateNamesHost: false,
    addsMemberWhileOneIsDown: true,
    joinsNewerCluster: true,
    singleLearner: null,
  },
  server: null,
  drill: { electionMs: { fast: 1000, calm: 1000 }, writesKeys: false, numbersWrites: false },
  recovery: {
    hostAdvice: GENERAL_HOST_ADVICE,
    cachingPrograms: [],
    holdsOnlyDefaults: null,
    dataDirSetting: '--data',
    localApi: null,
    exampleEndpoint: 'http://<host:port>',
    startFlags: () => null,
    planFindings: () => [],
    findEndpoint: () => Promise.resolve(null),
    readClientAddresses: () => Promise.resolve(new Map()),
  },
  connect: async (connection) => (await import('./cluster.ts')).openToyCluster(connection),
};
