import type { Product, ProductFamily, Store } from '../product.ts';
import { membership } from './membership.ts';
import { upgrade } from './upgrade.ts';
import { health } from './health.ts';
import { hostRehearsal } from './host-rehearsal.ts';
import { productRecovery, storeRecovery } from './recovery.ts';
import { host } from './host.ts';
import { readListener } from './listener.ts';
import { shellScript } from '../../system/shell-script.ts';

const store: Store = {
  name: 'etcd',
  traits: {
    hasRevisions: true,
    alwaysSavesCommitIndex: true,
    hasEntryTimes: false,
    hasChainedChecksums: false,
    hasEntriesInFileOrder: true,
    hasHexIds: true,
    lowersUuidsIn: [],
    hasRandomIdsIn: [],
    appliesMembershipOnAppend: false,
    hasExactSnapshotMembers: false,
    canChangeAddresses: false,
    firstSharedIndex: () => 1,
    isStateUnread: ({ state }) => state !== null && state.hash === null,
    lastResort: 'state-file',
  },
  reading: {
    title: 'etcd 3.3 to 3.7: write-ahead log, .snap files, db (bbolt)',
    logTitle: 'etcd WAL',
    looksFor: ['member/wal/*.wal', 'member/snap/db', 'wal/*.wal beside data/member/snap', '<seq>-<index>.wal', 'db'],
    mainFiles: [/(?:^|\/)snap\/db$/],
    findingEffects: {
      'wal-end-missing': { whyNotCounted: 'its newest log segment is full, and the next one is missing' },
      'wal-end-unconfirmed': { isNotWhole: true, whyNotCounted: 'its log breaks off, and no db shows how far it went' },
      'db-page-bad': { isStateLost: true },
      'db-unreadable': { isStateLost: true },
      'db-truncated': { isStateLost: true },
      'db-check': { isStateLost: true },
      'wal-repaired': { whyNotCounted: 'etcd cut intact entries off its log', holdsCutWrites: true },
    },
    loadReader: async () => (await import('./disk/reader.ts')).etcdReader,
    async loadDecoders() {
      const { decodeEtcdEntry } = await import('./disk/requests.ts');
      return { byName: { etcd: decodeEtcdEntry }, forMember: () => decodeEtcdEntry };
    },
  },
  snapshots: {
    formats: {
      'etcd-db': { product: 'etcd', isKeptByServer: false },
      'etcd-incremental': { product: 'etcd', isKeptByServer: false },
      'etcd-snap': { product: 'etcd', isKeptByServer: true },
    },
    // etcd 3.6 lowered the default of --snapshot-count. The value that a server was started with is not in its data.
    schedule(software) {
      const [major = 0, minor = 0] = (software?.version ?? '').split('.').map(Number);
      return { kept: 2, entries: major > 3 || (major === 3 && minor >= 6) ? 10_000 : 100_000 };
    },
    timeInName: () => null,
    loadReader: async () => (await import('./snapshot/reader.ts')).etcdSnapshotReader,
  },
  recovery: storeRecovery,
};

const product: Product = {
  name: 'etcd',
  title: 'etcd',
  forks: [],
  client: {
    localEndpoint: '127.0.0.1:2379',
    variables: {
      endpoints: ['ETCDCTL_ENDPOINTS'],
      cacert: 'ETCDCTL_CACERT',
      cert: 'ETCDCTL_CERT',
      key: 'ETCDCTL_KEY',
      user: 'ETCDCTL_USER',
      password: 'ETCDCTL_PASSWORD',
      discovery: 'ETCDCTL_DISCOVERY_SRV',
      detours: ['ENDPOINT', 'PEERS', 'DISCOVERY_SRV_NAME', 'INSECURE_TRANSPORT'].map((name) => `ETCDCTL_${name}`),
    },
    wrapper: { program: 'etcdctl', readScript: () => shellScript('products/etcd/shell/etcdctl.sh') },
    endpointForms: ['unix-socket'],
    usesPeerAddress: false,
    needsMutualTls: false,
    token: 'none',
    detect: async (connection, ms) => (await import('./live/detect.ts')).detectOverGrpc(connection, ms),
    readListener,
    loadAskEndpoint: async () => (await import('./live/ask-endpoint.ts')).askEtcdEndpoint,
    loadAskVoters: async () => (await import('./live/others.ts')).askEtcdVoters,
    storesPasswords: true,
    loadCredentialCheck: async () => (await import('./credentials.ts')).checkCredentials,
  },
  membership,
  loadJoinRules: async () => (await import('./join.ts')).joinRules,
  upgrade,
  health,
  server: {
    binaryVariable: 'ETCD_BINARY',
    isInstalled: async (binary) => (await (await import('./server.ts')).findEtcd(binary)) !== null,
    onHost: hostRehearsal,
    prepareRehearsal: async (copy) => (await import('./rehearsal.ts')).prepareRehearsal(copy),
    elsewhere: { programs: ['etcd'], memoryPerByte: 1 },
    loadBackupRules: async () => (await import('./backup.ts')).backupRules,
    openDrill: async () => (await import('./drill.ts')).openDrill(),
    openBench: async () => (await import('./bench.ts')).openBench(),
  },
  drill: {
    // etcd waits for a second or more before it starts an election.
    electionMs: { fast: 5000, calm: 5000 },
    writesKeys: true,
    numbersWrites: true,
  },
  recovery: productRecovery,
  data: {
    loadKeyRules: async () => (await import('./data/keys.ts')).keyRules,
    loadReplayRules: async () => (await import('./data/replay.ts')).replayRules,
    openStatusReader: async (connection) => (await import('./live/status-reader.ts')).openStatusReader(connection),
    readClock: async (...asked) => (await import('./live/http-api.ts')).readClock(...asked),
    clusterIdFrom: 'members',
    omitted: {
      what: 'keys of the v2 API',
      isHeld: async (connection, timeoutMs) => (await import('./data/v2-keys.ts')).servesV2Keys(connection, timeoutMs),
    },
    logIn: null,
  },
  connect: async (connection) => (await import('./live/etcd-cluster.ts')).openEtcdCluster(connection),
};

export const etcd: ProductFamily = { stores: [store], products: [product], host };
