import type { LogTail, ReplayRules } from '../../../disk/replay.ts';
import { UsageError } from '../../../errors.ts';
import { loadReaders } from '../../../products/index.ts';
import type { Product } from '../../../products/product.ts';
import { readPermitted } from '../../../system/permission.ts';
import { otherHistory } from '../../../operations/replay/proof.ts';
import { identifyProduct } from '../../../operations/replay/sources.ts';
import { type ComparedMember, compareOrigin } from '../../../operations/snapshot/against.ts';
import type { DownloadedSnapshot } from '../../../operations/snapshot/save.ts';
import type { WatchedCluster } from './cluster-link.ts';
import type { CommitState } from './continuity.ts';

/** The data directory of a running member. It is never written to, and its files are not locked. */
export interface ShippedMember {
  /** The directory, with its host if that is another machine. */
  readonly place: string;
  readonly isRemote: boolean;
  readonly rules: ReplayRules;
  readonly tail: LogTail;
  /**
   * Reads the directory, and compares it with the snapshot if one is given.
   * @throws {InspectorError} If it cannot be read. @throws {RefusedError} `other-history`.
   */
  check(snapshot?: DownloadedSnapshot): Promise<void>;
}

/** The members whose log a shipper can read. */
export interface MemberChoice {
  /** Says why no log can be read however long one waits, or returns null. @throws {InspectorError} If that is unknown. */
  findObstacle(cluster: WatchedCluster): Promise<string | null>;
  /** Returns a member of the cluster that has reported this state. @throws {InspectorError} If there is none. */
  choose(cluster: WatchedCluster, state: CommitState): Promise<ShippedMember>;
  /** Prefers the others for a while. */
  avoid(member: ShippedMember): void;
}

/** @throws {InspectorError} If the directory holds no data of a product whose log can be shipped. */
export async function openLocalMember(
  directory: string,
  walDir: string | undefined,
): Promise<MemberChoice & { product: Product; directory: string }> {
  const place = walDir === undefined ? {} : { walDir };
  const options = { depth: 'log', ...place } as const;
  const { readerFor } = await loadReaders();
  const read = (): ComparedMember => ({
    directory,
    reading: readPermitted(() => readerFor(directory, directory, options).read(directory, options)),
  });
  const product = identifyProduct({ snapshots: [], members: [read()] });
  const rules = await product.data.loadReplayRules();
  const member: ShippedMember = {
    place: directory,
    isRemote: false,
    rules,
    tail: rules.openTail(directory, place),
    async check(snapshot) {
      const first = read();
      if (snapshot === undefined || compareOrigin(snapshot.report, snapshot.origin, first).sameness !== 'other') return;
      // The files of a running server can be misread once.
      const compared = compareOrigin(snapshot.report, snapshot.origin, read());
      if (compared.sameness === 'other')
        throw otherHistory(`${directory} is not of the cluster at the endpoint: ${compared.why}`);
    },
  };
  return {
    product,
    directory,
    async findObstacle({ kind }) {
      if (kind === product.name) return null;
      throw new UsageError(
        `${directory} holds data of ${product.title}, and the endpoint does not answer like it`,
        `Check the endpoint, or add --cluster-kind ${product.name}`,
      );
    },
    async choose() {
      // A shipper that has lost its member has to give the lease up, also while the cluster is idle.
      readPermitted(() => readerFor(directory, directory, options));
      return member;
    },
    avoid() {},
  };
}
