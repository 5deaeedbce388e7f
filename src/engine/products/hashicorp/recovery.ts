import path from 'node:path';
import {
  APPENDS_TO_LOG,
  type ProductRecovery,
  type StoreRecovery,
  type TargetDescription,
} from '../../disk/recovery-description.ts';
import { COPY_CONDUCT } from './copy-conduct.ts';
import { client } from './client.ts';
import type { HashicorpKind } from './live/api.ts';
import { hostAdviceFor, returningVotersFor } from './recover/host-advice.ts';
import { snapshots } from './snapshot-formats.ts';

const TARGETS: readonly TargetDescription[] = [
  {
    // Writes the recovery file that the server reads when it starts.
    kind: 'peers-json',
    ...APPENDS_TO_LOG,
    isFinishedByServer: true,
    load: async () => (await import('./recover/peers-json.ts')).peersJsonTarget,
  },
  {
    // Replaces the log by a snapshot with the new configuration.
    kind: 'raft-snapshot',
    ...APPENDS_TO_LOG,
    startsNewLog: true,
    mayLowerLastIndex: true,
    load: async () => (await import('./recover/raft-snapshot.ts')).raftSnapshotTarget,
  },
  {
    // Appends a configuration entry, for programs that do not read peers.json.
    kind: 'raft-append',
    ...APPENDS_TO_LOG,
    canCutAtSnapshot: true,
    load: async () => (await import('./recover/raft-append.ts')).raftAppendTarget,
  },
  {
    // Changes the addresses of all voters. The other targets hand over to it when new addresses are given.
    kind: 'raft-addresses',
    ...APPENDS_TO_LOG,
    keepsVoters: true,
    load: async () => (await import('./recover/raft-addresses.ts')).raftAddressesTarget,
  },
];

export const storeRecovery: StoreRecovery = {
  targets: TARGETS,
  salvage: {
    kind: 'raft-salvage',
    ...APPENDS_TO_LOG,
    canKeepBeyondLog: true,
    startsNewLog: true,
    load: async () => (await import('./salvage/target.ts')).salvageTarget,
  },
  honorsFenceFile: false,
  reportsProgram: true,
  layout: {
    directories: ['server', 'raft', 'wal', 'snapshots', 'serf'],
    movableLog: null,
    keyFiles: [/\.keyring$/, /(?:^|\/)keystore\//, /^(?:acl-tokens|auto-config)\.json$/, /(?:^|\/)secret-id$/],
    spareFiles: [],
    partialFiles: [/^vault\.db$/, /(?:^|\/)snapshots\/[^/]+\/state\.bin$/],
  },
  findDataRoot,
  findMemberFiles,
  detachCopy: async (directory) => (await import('./recover/detach.ts')).detachCopy(directory),
  checkFence: () => Promise.resolve(),
  async restoreRecipe(snapshot, request, from) {
    if (!Object.hasOwn(snapshots.formats, snapshot.format)) return null;
    return (await import('./recover/restore.ts')).hashicorpRecipe(snapshot, request, from);
  },
};

async function findDataRoot(place: string): Promise<string | null> {
  const layout = (await import('./disk/layout.ts')).findLayout(place);
  // Snapshots that are stored beside the directory cannot be swapped together with it.
  if (layout === null || layout.snapshots.directory.startsWith('..')) return null;
  // With an unknown program, only the raft directory is certain to belong to the member.
  return layout.program === 'hashicorp/raft' && layout.log.startsWith('raft/')
    ? path.join(layout.root, 'raft')
    : layout.root;
}

/** A Nomad agent also keeps its jobs' files in the data directory, and a Consul agent its services. */
async function findMemberFiles(dataDir: string): Promise<string[] | null> {
  const layout = (await import('./disk/layout.ts')).findLayout(dataDir);
  if (layout === null || (layout.program !== 'consul' && layout.program !== 'nomad')) return null;
  const raft = path.posix.dirname(layout.log);
  if (raft === '.') return null;
  const { hasLastSeenFile, LAST_SEEN_FILE } = await import('./disk/last-seen.ts');
  const others = [layout.nodeId, hasLastSeenFile(layout) ? LAST_SEEN_FILE : null].filter((name) => name !== null);
  return [raft.replace(/\/wal$/, ''), ...others];
}

const HOUSEKEEPING: Record<HashicorpKind, ProductRecovery['loadHousekeepingTest']> = {
  consul: async () => (await import('./disk/commands.ts')).isConsulsOwn,
  vault: async () => (await import('./disk/commands.ts')).isVaultsOwn,
  nomad: null,
};

const VAULT_VALUES: ProductRecovery['valueCheck'] = {
  limits:
    'Only Vault can check the values that are older than the log. It fails to decrypt a damaged one when that is read.',
  isDoneByStart: false,
  load: async () => (await import('./recover/compare-values.ts')).compareVaultValues,
};

/** Raft verifies the checksum of a snapshot before it loads or sends it (hashicorp/raft file_snapshot.go `Open`). */
const SNAPSHOT_CHECKSUMS: ProductRecovery['valueCheck'] = {
  limits:
    'The server verifies the checksum of its snapshot when it starts. Nothing can check a value in raft.db, which has no checksums.',
  isDoneByStart: true,
  load: async () => (await import('./recover/compare-values.ts')).verifySnapshots,
};

export function productRecovery(product: HashicorpKind): ProductRecovery {
  const address = client[product].localEndpoint;
  return {
    hostAdvice: hostAdviceFor(product),
    returningVoters: returningVotersFor(product),
    copy: COPY_CONDUCT[product],
    startBarriers: product === 'consul' ? ['offline-too-long'] : [],
    cachingPrograms: [],
    holdsOnlyDefaults: null,
    foundsWithoutRevision: product === 'consul',
    loadHousekeepingTest: HOUSEKEEPING[product],
    forcingCutsLog: false,
    valueCheck: product === 'vault' ? VAULT_VALUES : SNAPSHOT_CHECKSUMS,
    dataDirSetting: product === 'vault' ? null : '-data-dir',
    localApi: address,
    exampleEndpoint: address ?? '<host:port>',
    startFlags: () => null,
    planFindings: () => [],
    findEndpoint: () => Promise.resolve(address === null ? null : { address, isGuess: true, needsCertificates: false }),
    readClientAddresses: () => Promise.resolve(new Map()),
  };
}
