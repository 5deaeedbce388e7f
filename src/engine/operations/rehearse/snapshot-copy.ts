// The way from a backup to a server on a copy of it, which a rehearsal and a contained copy share.
import crypto from 'node:crypto';
import path from 'node:path';
import type { FindRemoteProgram } from '../../disk/replay.ts';
import type { RestoreRequest } from '../../disk/restore-recipe.ts';
import { CheckFailedError, InspectorError, UsageError } from '../../errors.ts';
import type { Connection } from '../../live/connection.ts';
import { isDenied, isTransient, resultOrError } from '../../live/failures.ts';
import type { ServerDriver } from '../../live/servers/driver.ts';
import { findWayIn } from '../../live/servers/guard.ts';
import { findIsolationObstacle } from '../../live/servers/isolation.ts';
import {
  type BackupRules,
  NOT_ISOLATED,
  type NotRehearsable,
  type Rehearsable,
  type RehearsalServerOptions,
  type RestoredCopy,
  type RunningCopy,
  UnprovenError,
  UNUSED_ADDRESS,
} from '../../live/servers/rehearsal.ts';
import { commandText } from '../../model/command.ts';
import type { Keyring } from '../../model/keyring.ts';
import { showSize } from '../../model/measure-words.ts';
import type { Progress } from '../../model/reading.ts';
import { type SnapshotFileReport, stateBytes } from '../../model/snapshot-file.ts';
import type { SnapshotPhase } from '../../model/verify-report.ts';
import { findProduct, loadReaders, productNamed, SNAPSHOT_FORMATS } from '../../products/index.ts';
import type { Product } from '../../products/product.ts';
import { scratchRoom } from '../../sites/paths/unpack-room.ts';
import { Room } from '../../system/room.ts';
import { retry } from '../../system/wait.ts';
import type { Replay } from '../replay/plan.ts';
import { restoreSnapshot, UNVERIFIED } from '../restore/restore.ts';
import { verifySnapshotPath } from '../snapshot/index.ts';
import { CopyElsewhere, type CopyHosts } from './copy-elsewhere.ts';
import { programsBeside } from './replay-elsewhere.ts';
import type { LocalRehearsal, PhaseResult, PreparedSubject } from './local-rehearsal.ts';
import { SPARE_BYTES } from './rehearse.ts';

export interface SnapshotCopyOptions extends RehearsalServerOptions {
  /** The snapshot on this machine, which is only read. With `openReplay`, it only names the source in messages. */
  readonly file: string;
  /** Fetches a snapshot and its log, which take the place of `file`. It is given the programs of `hosts`. */
  readonly openReplay?: ((findRemote?: FindRemoteProgram) => Promise<Replay | undefined>) | undefined;
  /** The server runs in a temporary directory below this one. Defaults to the system's temporary directory. */
  readonly scratch?: string | undefined;
  readonly keys?: Keyring;
  readonly progress?: Progress | undefined;
  readonly newLogin?: RestoreRequest['newLogin'];
  readonly storeSettings?: RestoreRequest['storeSettings'];
  /**
   * Beside which the server may run if this machine cannot isolate it or lacks its program. They have to stay open. A
   * function is called only then.
   */
  readonly hosts?: CopyHosts | ((product: Product | null) => Promise<CopyHosts | null>) | null | undefined;
}

/** A data directory that is ready for its server. */
export interface RestoredSnapshot {
  readonly product: Product;
  readonly copy: RestoredCopy;
  readonly rules: BackupRules;
  /** What a rehearsal on it leaves untested. */
  readonly limits: readonly string[];
}

const CALL_MS = 60_000;
/** Lets a slow disk hash or copy the whole state within one call. */
const BYTES_PER_MS = 5000;
const NO_DRIVER = 'this tool cannot start the program that wrote the snapshot';

/** Its fields say what is known so far, also after a step has failed. */
export class SnapshotCopy {
  snapshot: SnapshotFileReport | null = null;
  replay: Replay | undefined;
  product: Product | null = null;
  readonly elsewhere: CopyElsewhere;

  /** @param root A scratch directory, which the caller removes. */
  constructor(
    private readonly root: string,
    private readonly options: SnapshotCopyOptions,
    private readonly rehearsal: LocalRehearsal<SnapshotPhase['name']>,
  ) {
    this.elsewhere = new CopyElsewhere(options.progress);
  }

  /** @param onVerified May refuse the snapshot before any time is spent on its restore. */
  async restore(onVerified?: () => void): Promise<RestoredSnapshot> {
    const snapshot = await this.rehearsal.phaseWithResult('verify', () => this.verify());
    onVerified?.();
    const copy = await this.rehearsal.phaseWithResult('restore', () => this.build(snapshot));
    const { product } = this;
    if (product?.server == null) throw new UnprovenError(NO_DRIVER);
    const rules = await product.server.loadBackupRules();
    return { product, copy, rules, limits: await rules.prepare(copy) };
  }

  async prepareServer(product: Product, copy: RestoredCopy): Promise<Omit<PreparedSubject, 'check'>> {
    const server = await this.choosePlace(product, copy);
    if ('why' in server) throw new UnprovenError(`the snapshot was restored, but no server was started: ${server.why}`);
    return {
      server,
      awaitStart: async (running) => {
        if (running.seal === null) await this.awaitAnswer(copy, running);
        return server.software;
      },
    };
  }

  async stop({ cluster, server }: RunningCopy): Promise<void> {
    await cluster.close();
    // The data is about to be removed, so there is nothing to shut down cleanly.
    await server.kill();
  }

  private async choosePlace(product: Product, copy: RestoredCopy): Promise<Rehearsable | NotRehearsable> {
    const { hosts = null, binary, overrides = [] } = this.options;
    const driver = product.server as ServerDriver;
    const here = await driver.prepareRehearsal(copy);
    // A program that the operator has named is not replaced just because it does not work.
    if (hosts === null || driver.elsewhere === undefined || ('why' in here && binary !== undefined)) return here;
    const obstacle = 'why' in here || overrides.includes(NOT_ISOLATED) ? null : await findIsolationObstacle();
    if (!('why' in here) && obstacle === null) return here;
    const why = 'why' in here ? here.why : `this machine cannot give it a network namespace, because ${obstacle}`;
    const opened = await resultOrError(this.openHosts());
    if (opened instanceof UsageError) throw opened;
    if (opened instanceof InspectorError)
      throw new UnprovenError(`the copy can run nowhere: ${why}; ${opened.message}`);
    return opened === null ? here : this.elsewhere.prepare(product, copy, opened, why);
  }

  private async openHosts(): Promise<CopyHosts | null> {
    const { hosts = null } = this.options;
    return typeof hosts === 'function' ? hosts(this.product) : hosts;
  }

  private async verify(): Promise<PhaseResult<SnapshotFileReport>> {
    const { file, overrides = [] } = this.options;
    this.replay = await this.options.openReplay?.(programsBeside(() => this.openHosts()));
    const { reports, findings } =
      this.replay === undefined ? await this.read(file) : { reports: [this.replay.base.snapshot], findings: [] };
    const [snapshot] = reports;
    if (snapshot === undefined || reports.length > 1)
      throw new UsageError(
        `${file} holds ${reports.length} snapshots`,
        `Name one of them: ${commandText('snapshot list', [file])}`,
      );
    this.snapshot = snapshot;
    const kind = SNAPSHOT_FORMATS.get(snapshot.format)?.product ?? null;
    this.product = kind === null ? null : productNamed(kind);
    if (snapshot.verdict === 'bad') {
      const problem = findings.find(({ severity }) => severity === 'error')?.message ?? 'it is damaged';
      throw new CheckFailedError(problem, '');
    }
    // Only a service's own machine can try to restore its snapshot, and it does so when the server starts.
    const unknown = snapshot.checks.filter(({ ok }) => ok === null);
    const isLeftToMachine =
      this.options.machineModule !== undefined && unknown.length === 1 && unknown[0]?.name === 'trial-restore';
    // Damage inside a value is invisible to a server too, so only a checksum can show that the file is intact.
    if (snapshot.verdict === 'unverifiable' && !isLeftToMachine) {
      const detail = `the file ${unknown[0]?.detail ?? 'cannot be verified'}`;
      this.rehearsal.checks.push({
        name: 'checksum',
        ok: null,
        detail,
        ...(!overrides.includes(UNVERIFIED) && { isUnread: true }),
      });
    }
    return { result: snapshot, detail: `${snapshot.format}, ${showSize(snapshot.bytes)}` };
  }

  private read(file: string, onRecord?: Parameters<RestoredCopy['readRecords']>[0]) {
    const { keys, progress } = this.options;
    return verifySnapshotPath(file, {
      depth: 'restore',
      makeRoom: scratchRoom,
      ...(keys && { keys }),
      ...(progress && { progress }),
      ...(onRecord && { records: { put: onRecord, delete: () => undefined } }),
    });
  }

  private async build(snapshot: SnapshotFileReport): Promise<PhaseResult<RestoredCopy>> {
    const { options, root } = this;
    refuseLackOfRoom(root, snapshot);
    const directory = path.join(root, 'data');
    const rules = await this.product?.server?.loadBackupRules();
    const own = this.replay?.base.file ?? options.file;
    const { member, replay } = await restoreSnapshot({
      file: own,
      replay: this.replay,
      verified: snapshot,
      into: directory,
      name: undefined,
      id: crypto.randomUUID(),
      addresses: [rules?.address ?? UNUSED_ADDRESS],
      // A bump hides the history, whose hash is what proves the state.
      bumpRevision: 0,
      newLogin: options.newLogin,
      storeSettings: options.storeSettings,
      overrides: [UNVERIFIED],
      now: new Date(),
      act: true,
      progress: options.progress,
    });
    // A snapshot directory does not say which program wrote it, but the restored data does.
    if (this.product === null) {
      const { report } = (await loadReaders()).readerFor(directory, options.file).read(directory, { depth: 'log' });
      this.product = findProduct({ store: report.store, product: report.software?.name ?? null });
    }
    const copy: RestoredCopy = {
      ...options,
      directory,
      scratch: root,
      member: { ...member, generation: member.generation ?? null },
      snapshot: { ...snapshot, state: replay?.state ?? snapshot.state },
      readRecords: async (onRecord, file = own) => {
        const { findings } = await this.read(file, onRecord);
        const problem = findings.find(({ severity }) => severity === 'error');
        if (problem !== undefined) throw new CheckFailedError(problem.message, '');
      },
    };
    return {
      result: copy,
      detail: `a cluster of one${replay === undefined ? '' : `, with the log up to entry ${replay.to}`}`,
    };
  }

  /** A new leader answers a linearizable read only after it has applied its whole log. */
  private async awaitAnswer(copy: RestoredCopy, { cluster }: RunningCopy): Promise<void> {
    const wait = { ...callOptions(copy), retryOn: isTransient };
    await retry((timeoutMs) => cluster.probe({ timeoutMs }), wait).catch((error: unknown) => {
      // A refusal is an answer too. The checks report the credentials that they lack.
      if (!isDenied(error)) throw error;
    });
  }
}

/** How this process, and other programs of its user, reach the server. */
export async function connectionTo({ server, guard, credentials }: RunningCopy): Promise<Connection> {
  return { ...(await findWayIn(server.endpoints, guard)), clusterId: null, onlyEndpoints: true, ...credentials };
}

export function callOptions({ startMs, snapshot }: RestoredCopy): { timeoutMs: number } {
  return { timeoutMs: startMs ?? CALL_MS + Math.round(stateBytes(snapshot) / BYTES_PER_MS) };
}

/** Besides the restored state, there may be a snapshot that the server takes of it, and the archive of that. */
function refuseLackOfRoom(root: string, snapshot: SnapshotFileReport): void {
  new Room(path.dirname(root), 'the rehearsal').require(2 * stateBytes(snapshot) + snapshot.bytes + SPARE_BYTES);
}
