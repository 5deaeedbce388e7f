import { APPENDS_TO_LOG } from '../../src/engine/disk/recovery-description.ts';
import type { ProductFamily, Store } from '../../src/engine/products/product.ts';
import { product } from './product.ts';

/** The smallest store that can be inspected, picked from and recovered. Its format is described in `reader.ts`. */
const store: Store = {
  name: 'toy',
  traits: {
    hasRevisions: false,
    alwaysSavesCommitIndex: true,
    hasEntryTimes: false,
    hasChainedChecksums: false,
    hasEntriesInFileOrder: true,
    hasHexIds: false,
    lowersUuidsIn: [],
    hasRandomIdsIn: [],
    appliesMembershipOnAppend: true,
    hasExactSnapshotMembers: true,
    canChangeAddresses: false,
    firstSharedIndex: () => 1,
    isStateUnread: () => false,
    lastResort: null,
  },
  reading: {
    title: 'toy: a log of JSON lines',
    logTitle: 'toy log',
    looksFor: ['toy.json', 'log.jsonl'],
    mainFiles: [/^log\.jsonl$/],
    findingEffects: {},
    loadReader: async () => (await import('./reader.ts')).toyReader,
    loadDecoders: async () => (await import('./reader.ts')).toyDecoders,
  },
  snapshots: null,
  recovery: {
    targets: [{ kind: 'toy-append', ...APPENDS_TO_LOG, load: async () => (await import('./target.ts')).toyTarget }],
    salvage: null,
    honorsFenceFile: false,
    reportsProgram: false,
    layout: { directories: [], movableLog: null, keyFiles: [], spareFiles: [] },
    findDataRoot: (place) => Promise.resolve(place),
    findMemberFiles: () => Promise.resolve(null),
    detachCopy: null,
    checkFence: () => Promise.resolve(),
    restoreRecipe: () => Promise.resolve(null),
  },
};

export const toy: ProductFamily = { stores: [store], products: [product], host: null };
