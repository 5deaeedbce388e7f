import { type CopyConduct, PASSIVE_COPY } from '../../model/copy-conduct.ts';
import { majorMinor } from '../../model/version.ts';
import path from 'node:path';
import { APPENDS_TO_LOG, type ProductRecovery, type StoreRecovery } from '../../disk/recovery-description.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { RecoveryPlan } from '../../model/plan.ts';
import { HOST_ADVICE, RETURNING_VOTERS } from './recover/host-advice.ts';

const dataDirectory = () => import('./recover/data-directory.ts');

export const storeRecovery: StoreRecovery = {
  targets: [
    {
      // Appends configuration changes to the WAL. It hands over to the next target when that is not possible.
      kind: 'etcd-append',
      ...APPENDS_TO_LOG,
      load: async () => (await import('./recover/partial-append.ts')).partialAppendTarget,
    },
    {
      // Writes a new WAL and snapshot around the database.
      kind: 'etcd-rebuild',
      ...APPENDS_TO_LOG,
      canKeepBeyondLog: true,
      startsNewLog: true,
      load: async () => (await import('./recover/rebuild.ts')).etcdRebuildTarget,
    },
  ],
  salvage: {
    kind: 'etcd-salvage',
    ...APPENDS_TO_LOG,
    canKeepBeyondLog: true,
    startsNewLog: true,
    load: async () => (await import('./salvage/target.ts')).etcdSalvageTarget,
  },
  honorsFenceFile: false,
  reportsProgram: true,
  layout: {
    directories: ['member', 'snap', 'wal'],
    movableLog: 'member/wal',
    keyFiles: [/^fixtures\//], // written by --auto-tls and --peer-auto-tls
    spareFiles: [/(?:^|\/)snap\/db\.tmp[^/]*$/, /\.snap\.broken$/],
    partialFiles: [/^member\/snap\/(?:db|[0-9a-f]+\.snap\.db)$/, /^member\/wal\/[0-9a-f-]+\.wal$/],
  },
  findDataRoot: async (place) => (await dataDirectory()).findDataRoot(place),
  findMemberFiles: () => Promise.resolve(null),
  detachCopy: null,
  checkFence: async (dataDir) => (await dataDirectory()).refuseFenceWithoutLog(dataDir),
  async restoreRecipe(snapshot, request, from) {
    if (snapshot.format !== 'etcd-db') return null;
    return (await import('./recover/restore.ts')).etcdRecipe(snapshot, request, from);
  },
};

const COPY_CONDUCT: CopyConduct = {
  ...PASSIVE_COPY,
  // A kubelet leaves its pods running when their API server is gone.
  work: {
    what: 'the pods of the backup',
    worker: 'a kube-apiserver',
    programs: ['kube-apiserver'],
    remedy: 'stop the API server, or move its manifest out of /etc/kubernetes/manifests',
    isWorker: ([program = '']) => /(?:^|\/)kube-apiserver$/.test(program),
    findInServer: () => null,
  },
  // A server ends with "cluster cannot be downgraded" if the data is of a later minor version.
  findOldestRelease: ({ formatVersion }) => (typeof formatVersion === 'string' ? majorMinor(formatVersion) : null),
};

export const productRecovery: ProductRecovery = {
  hostAdvice: HOST_ADVICE,
  returningVoters: RETURNING_VOTERS,
  copy: COPY_CONDUCT,
  startBarriers: [],
  cachingPrograms: ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'],
  holdsOnlyDefaults: async (dataDir) => (await dataDirectory()).holdsOnlyDefaults(dataDir),
  foundsWithoutRevision: false,
  loadHousekeepingTest: async () => (await import('./recover/outcome.ts')).isHousekeeping,
  forcingCutsLog: true,
  valueCheck: {
    limits:
      "Nothing can check the values that are older than the log, or a key's version and lease: etcd stores no checksums for them.",
    isDoneByStart: false,
    load: async () => (await import('./recover/compare-values.ts')).compareValues,
  },
  dataDirSetting: '--data-dir',
  localApi: null,
  exampleEndpoint: 'https://<host>:2379',
  startFlags: separateLogFlags,
  planFindings: earlierBumpFindings,
  findEndpoint: async (plan, dataDir) => (await dataDirectory()).findEndpoint(plan, dataDir),
  readClientAddresses: async (dataDir) => (await dataDirectory()).readClientAddresses(dataDir),
};

/** The flags that start etcd on the result of a plan whose log is not in `member/wal`; otherwise null. */
function separateLogFlags({ files }: RecoveryPlan, directory: string): string[] | null {
  if (!files.some((file) => /^wal\/[^/]+\.wal$/.test(file.path))) return null;
  const data = ['data', ''].find((below) =>
    files.some((file) => file.path.startsWith(path.posix.join(below, 'member/snap/'))),
  );
  if (data === undefined) return null;
  return ['--data-dir', path.join(directory, data), '--wal-dir', path.join(directory, 'wal')];
}

/**
 * Earlier versions raised the revision in the db and kept the log. As long as that log is complete, a member that joins
 * replays it instead of receiving the db. It stays at the old revisions, and its transactions have other results.
 */
function earlierBumpFindings({ target, parameters }: Pick<RecoveryPlan, 'target' | 'parameters'>): Finding[] {
  if (target !== 'etcd-append' || parameters['bump'] == null) return [];
  const message =
    'an earlier version made this plan, which raises the revision only in the db: ' +
    'members that join later can stay at the old revision and then hold other data';
  const fix =
    'Before you add a member, stop etcd, make a new plan with --bump-revision, and apply it. ' +
    'If members have joined already, compare their revisions with "etcdctl endpoint status --cluster -w json"';
  return [finding('bump-only-in-db', 'warn', message, { fix })];
}
