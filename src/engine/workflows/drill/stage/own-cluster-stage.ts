import { InspectorError } from '../../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../../live/cluster.ts';
import { type MemberList, nameOf } from '../../../live/member-list.ts';
import { productNamed } from '../../../products/index.ts';
import type { KeyJournal } from '../staging/drill-journal.ts';
import { probePort, StagingKeys } from '../staging/staging-keys.ts';
import type { KvPort, ProbePort } from '../traffic.ts';
import { ClusterStage, CouldNotRunError, type StageOptions } from './stage.ts';

/** The operator's own cluster, however its members are stopped and started. */
export interface OwnCluster {
  /** The members when the drill was planned. */
  readonly list: MemberList;
  /** Connections that each try another member first, so that clients continue while one is down. */
  readonly routes: readonly LiveCluster[];
  /** Identifies this run in the cluster. */
  readonly runId: string;
}

interface Setup extends OwnCluster {
  readonly kind: ClusterKind;
  readonly journal: KeyJournal;
  /** The prefix of the drill's keys, or null if it writes none. */
  readonly prefix: string | null;
  /** The order in which voters other than the leader are stopped. */
  readonly order: readonly string[];
}

/** A cluster that was running before the drill, and has to run after it. Its members are controlled by their services. */
export abstract class OwnClusterStage extends ClusterStage {
  readonly kind: ClusterKind;
  readonly environment = {};
  override readonly isShared = true;
  override readonly hasKeys: boolean;
  protected readonly keys: StagingKeys;
  /** The changes that are still running. The clean-up waits for them. */
  private readonly underWay = new Set<Promise<unknown>>();
  private ended: Promise<void> | null = null;

  constructor(
    options: StageOptions,
    private readonly setup: Setup,
  ) {
    super(options);
    const { kind, list, routes, journal, runId, prefix } = setup;
    this.kind = kind;
    this.hasKeys = prefix !== null;
    this.keys = new StagingKeys(routes, journal, { kind, clusterId: list.clusterId, runId, prefix: prefix ?? '' });
    this.members = list.members.map(({ id }) => nameOf(list, id));
    this.voting = new Set(list.members.flatMap(({ id, role }) => (role === 'voter' ? [nameOf(list, id)] : [])));
  }

  get software(): string {
    const versions = [...new Set(this.setup.list.members.flatMap(({ version }) => version ?? []))];
    return [productNamed(this.kind).title.toLowerCase().replace(/^the /, ''), versions.join(', ')].join(' ').trim();
  }

  /** Follows the order that was shown to the operator. */
  override pickVoterExcept(others: readonly string[]): string {
    const found = this.setup.order.find((name) => !others.includes(name));
    if (found === undefined) throw new Error('no other voter');
    return found;
  }

  override describeShutdown(): string {
    return this.hasKeys ? 'removing the keys of the drill ...' : 'ending the drill ...';
  }

  /** Starts what is stopped, and removes the keys. Whatever cannot be done stays in the journal. */
  protected abstract cleanUp(): Promise<void>;

  /** Brings the cluster back, however the run ended. */
  protected destroy(): Promise<void> {
    this.ended ??= Promise.allSettled(this.underWay).then(() => this.cleanUp());
    return this.ended;
  }

  protected clients(): KvPort | ProbePort {
    return this.hasKeys ? this.keys.port() : probePort(this.setup.routes);
  }

  /** Starts a change unless the run has ended. */
  protected async change<T>(start: () => Promise<T>): Promise<T> {
    this.checkSignal();
    if (this.ended !== null) throw new CouldNotRunError('the drill has ended');
    const work = start();
    this.underWay.add(work);
    return work.finally(() => this.underWay.delete(work));
  }

  /** @param problem Null if the keys were removed. */
  protected noteKeyRemoval(problem: string | null): void {
    if (this.hasKeys)
      this.recorder.check(
        'the keys of the drill are removed',
        problem === null,
        problem ?? `${this.keys.count} removed`,
      );
  }
}

/** A service that cannot be controlled says nothing about the cluster's ability to recover. */
export function blameSetup(error: unknown): never {
  throw error instanceof InspectorError ? new CouldNotRunError(error.message, { cause: error }) : error;
}
