// A server on a copy of a backup, which can reach nothing, for a command that reads from it.
import os from 'node:os';
import { RefusedError, UnreachableError } from '../../errors.ts';
import type { Connection } from '../../live/connection.ts';
import { withScratch } from '../../live/servers/child-server.ts';
import { type RunningCopy, UnprovenError } from '../../live/servers/rehearsal.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { type StateAsOf, stateOfSnapshot } from '../../model/state-as-of.ts';
import type { Isolation, SnapshotPhase } from '../../model/verify-report.ts';
import type { Product } from '../../products/product.ts';
import { watchForKill } from '../../system/remove-at-end.ts';
import { UNVERIFIED } from '../restore/restore.ts';
import { LocalRehearsal, type PreparedSubject, type Subject } from './local-rehearsal.ts';
import { connectionTo, SnapshotCopy, type SnapshotCopyOptions } from './snapshot-copy.ts';
import { passed } from './verdict.ts';

export type { CopyHosts } from './copy-elsewhere.ts';

export interface ContainedCopyOptions extends SnapshotCopyOptions {
  /** Is called before the restore, if the snapshot shows its product. It may throw to refuse that. */
  readonly checkProduct?: ((product: Product) => void) | undefined;
}

/**
 * The server leads, and so does what a leader does by the clock: leases and tokens expire, and Nomad launches periodic
 * jobs and reverts deployments that are overdue, though it places nothing. What has an index above `asOf.index` is the
 * work of the copy, and not of the backup.
 */
export interface ContainedCopy {
  readonly product: Product;
  /** The name and version of the server, such as `Vault 1.15.6`. */
  readonly software: string;
  /** Leads only to the copy. Consul and Nomad run without ACLs. For Vault it has the token of the options. */
  readonly connection: Connection;
  readonly snapshot: SnapshotFileReport;
  readonly asOf: StateAsOf;
  readonly isolation: Isolation;
  /** Continues "it runs ", such as `on this machine`. */
  readonly place: string;
  /** Resolves to the reason when the server has ended, which it also does after `work`. */
  readonly ended: Promise<string>;
}

const ELSEWHERE =
  "A copy runs on a Linux machine with the server's program, or beside the servers of --host, --statefulset or --container";
const HINTS: Readonly<Record<UnprovenError['rule'], string>> = {
  'no-copy': `Nothing was changed. ${ELSEWHERE}`,
  'copy-sealed': 'Nothing was changed. The copy needs the unseal keys that were valid when the backup was taken',
  'not-isolated': `Nothing was changed. ${ELSEWHERE}`,
};

/**
 * Restores a backup, starts and unseals a server on it, and calls `work`. The server and its files are gone afterwards,
 * even if this process is killed. An error of `work` passes unchanged, unless it is due to the loss of the copy.
 * @throws {RefusedError} `no-copy`, `copy-sealed`, `not-isolated`, `no-space`, `no-restore`, `unverified-snapshot`.
 * @throws {CheckFailedError} If the snapshot is damaged. @throws {UnreachableError} If the server fails on it.
 */
export async function withContainedCopy<T>(
  options: ContainedCopyOptions,
  work: (copy: ContainedCopy) => Promise<T>,
): Promise<T> {
  watchForKill();
  try {
    return await withScratch(options.scratch ?? os.tmpdir(), 'copy', (root) =>
      new CopySubject(root, options, work).run(),
    );
  } catch (error) {
    if (!(error instanceof UnprovenError)) throw error;
    throw new RefusedError(error.rule, error.message, HINTS[error.rule], { cause: error });
  }
}

class CopySubject<T> implements Subject {
  readonly noun = 'the copy';
  private readonly rehearsal: LocalRehearsal<SnapshotPhase['name']> = new LocalRehearsal(this);
  private readonly source: SnapshotCopy;
  private result!: T;

  constructor(
    root: string,
    private readonly options: ContainedCopyOptions,
    private readonly work: (copy: ContainedCopy) => Promise<T>,
  ) {
    this.source = new SnapshotCopy(root, options, this.rehearsal);
  }

  async run(): Promise<T> {
    const { elsewhere } = this.source;
    try {
      await this.rehearsal.run();
      return this.result;
    } catch (error) {
      if (elsewhere.loss === null || !(error instanceof UnreachableError || error instanceof UnprovenError))
        throw error;
      throw new UnreachableError(elsewhere.loss, 'Run the same command again', { cause: error });
    } finally {
      await elsewhere.place?.clear();
    }
  }

  async prepare(): Promise<PreparedSubject> {
    const { source } = this;
    const { product, copy } = await source.restore(() => this.refuseEarly());
    const prepared = await source.prepareServer(product, copy);
    const snapshot = source.snapshot ?? copy.snapshot;
    return {
      ...prepared,
      check: async (running) => {
        this.result = await this.work({
          product,
          software: prepared.server.software,
          connection: await connectionTo(running),
          snapshot,
          asOf: source.replay?.asOf ?? stateOfSnapshot(snapshot),
          isolation: running.isolation,
          place: source.elsewhere.place?.name ?? 'on this machine',
          ended: running.server.exited.then(() => source.elsewhere.loss ?? running.server.lastLines()),
        });
        return passed('');
      },
    };
  }

  isUnproven(error: unknown): boolean {
    return error instanceof UnprovenError;
  }

  /** Every failure is an error of the command. */
  judge(): null {
    return null;
  }

  stop(running: RunningCopy): Promise<void> {
    return this.source.stop(running);
  }

  private refuseEarly(): void {
    const { unsealCommand, askToUnseal, checkProduct } = this.options;
    const { product } = this.source;
    if (product !== null) checkProduct?.(product);
    const unverified = this.rehearsal.checks.find(({ isUnread }) => isUnread === true);
    if (unverified !== undefined)
      throw new RefusedError(
        UNVERIFIED,
        unverified.detail,
        `Use another snapshot, or accept this one with --override ${UNVERIFIED}`,
      );
    if (product?.server?.startsSealed === true && (unsealCommand ?? askToUnseal) === undefined)
      throw new RefusedError(
        'copy-sealed',
        `a copy of ${product.title} can be read only after it has been unsealed`,
        'Add --unseal-command <command>, which has to give the keys to the server at $VAULT_ADDR',
      );
  }
}
