import type { Product, ProductFamily, Store } from '../product.ts';
import { membership } from './membership.ts';
import { productRecovery, storeRecovery } from './recovery.ts';
import { host } from './host.ts';
import { readListener } from './listener.ts';
import { openWayBack, refuseDowngrade } from '../../live/upgrade-rules.ts';

const store: Store = {
  name: 'native',
  traits: {
    hasRevisions: false, // its revision is that of the newest live key, so it falls when that key is deleted
    alwaysSavesCommitIndex: false,
    hasEntryTimes: true,
    hasChainedChecksums: true,
    hasEntriesInFileOrder: false,
    hasHexIds: false,
    lowersUuidsIn: [],
    hasRandomIdsIn: [],
    appliesMembershipOnAppend: false,
    hasExactSnapshotMembers: true,
    canChangeAddresses: false,
    firstSharedIndex: () => 1,
    isStateUnread: ({ state }) => state !== null && state.keys === null,
    lastResort: 'snapshot-file',
  },
  reading: {
    title: 'raft-inspector members: raft/ and state/ (LMDB environments), snapshots/',
    logTitle: 'native',
    looksFor: [
      'raft/data.mdb with our format record',
      'snapshots/ and state/ beside it',
      'data.mdb of a raft/ directory alone',
    ],
    mainFiles: [/^raft\/data\.mdb$/],
    findingEffects: {},
    loadReader: async () => (await import('./disk/reader.ts')).nativeReader,
    loadDecoders: async () => (await import('./disk/kv-commands.ts')).nativeDecoders,
  },
  snapshots: {
    formats: { native: { product: 'native', isKeptByServer: true } },
    schedule: () => ({ kept: 2, entries: 8192 }),
    timeInName: () => null,
    loadReader: async () => (await import('./snapshot.ts')).nativeSnapshotReader,
  },
  recovery: storeRecovery,
};

const product: Product = {
  name: 'native',
  title: 'the embedded engine',
  forks: [],
  client: {
    localEndpoint: null,
    variables: {
      cacert: 'RAFT_INSPECTOR_CACERT',
      cert: 'RAFT_INSPECTOR_CERT',
      key: 'RAFT_INSPECTOR_KEY',
      token: 'RAFT_INSPECTOR_TOKEN',
    },
    endpointForms: [],
    usesPeerAddress: true,
    needsMutualTls: true,
    token: 'renewable',
    // This kind is assumed when no other is detected.
    detect: () => Promise.resolve(null),
    readListener,
    loadAskEndpoint: async () => (await import('./live/ask-endpoint.ts')).askNativeEndpoint,
    loadAskVoters: async () => (await import('./live/others.ts')).askNativeVoters,
  },
  membership,
  loadJoinRules: async () => (await import('./join.ts')).joinRules,
  upgrade: {
    stableMs: 1500,
    stopsAfterHandover: false,
    reportsSuffixes: true,
    snapshotFormat: 'native',
    checkVersionChange: refuseDowngrade,
    wayBack: ({ from }) => openWayBack(`open: install ${from} again and restart, at any time`),
    wayToReturn: () => ({ by: 'restart' }),
    conditions: [],
    checkCluster: null,
  },
  health: {
    loadLogRules: async () => (await import('./log-messages.ts')).logRules,
    loadHostChecks: async () => (await import('./host-checks.ts')).hostChecks,
    disarmCommand: null,
    compactionAdvice: null,
    movesAllVoters: false,
    waitsForEveryEndpoint: false,
    parseVitals: null,
    privilegedUser: null,
    versionQuery: null,
    certificateNamesHost: false,
    addsMemberWhileOneIsDown: true,
    joinsNewerCluster: true,
    clusterSetting: null,
    gossipPort: null,
    singleLearner: null,
  },
  server: {
    binaryVariable: null,
    isInstalled: async () => true,
    prepareRehearsal: async (copy) => (await import('./server.ts')).prepareRehearsal(copy),
    loadBackupRules: async () => (await import('./backup.ts')).backupRules,
    // Drills run on the practice cluster, which can also inject faults into links, disks and clocks.
    openDrill: null,
    openBench: async (tool) => (await import('./bench.ts')).openBench(tool),
  },
  drill: {
    // With fast timing, the scenario's own limit applies.
    electionMs: { fast: 0, calm: 5000 },
    writesKeys: true,
    numbersWrites: true,
  },
  recovery: productRecovery,
  data: {
    loadKeyRules: async () => (await import('./data/keys.ts')).keyRules,
    loadReplayRules: async () => (await import('./data/replay.ts')).replayRules,
    openStatusReader: async (connection, ask) =>
      (await import('./live/status-reader.ts')).openStatusReader(connection, ask),
    readClock: async (...asked) => (await import('./live/status-reader.ts')).readClock(...asked),
    clusterIdFrom: 'settings',
    logIn: null,
  },
  connect: async (connection) => (await import('./live/native-cluster.ts')).openNativeCluster(connection),
};

export const embedded: ProductFamily = { stores: [store], products: [product], host };
