import fs from 'node:fs';
import path from 'node:path';
import { decoderFor } from '../../../cluster/disks/decoders.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import type { Connection } from '../../../live/connection.ts';
import type { ConfiguredIdentity } from '../../../live/join-rules.ts';
import { productNamed } from '../../../products/index.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { ApplyWorld } from '../../../operations/install/world.ts';
import { DRILL_PREFIX, parseMarks } from '../traffic.ts';
import { ClusterStage } from './stage.ts';
import type { ConnectionFlags } from '../../../model/command.ts';
import { withConnection } from '../../../live/with-connection.ts';

/** A member may start an election after this long without contact with a leader. */
const SHORTEST_ELECTION_MS = { fast: 150, calm: 1500 } as const;

/** A cluster that the drill started itself, so its data directories can be read and recovered from. */
export abstract class DrillStage extends ClusterStage {
  /** The flags that select this cluster, for the commands in the report. */
  abstract readonly flags: ConnectionFlags;
  /** Variables for the operator's own checks, besides those of the product's client. */
  protected readonly checkVariables: Readonly<Record<string, string>> = {};
  abstract connection(): Connection;
  abstract dataDir(id: string): string;
  /** How to apply a plan here: the member that runs afterwards, and its new directory, or null to recover in place. */
  abstract recovery(plan: RecoveryPlan): { id: string; into: string | null };
  /** How a recovery reaches this machine and the other voters. */
  abstract readonly world: ApplyWorld;
  /** What the settings of a member say about it. Nothing is needed where the data records all of it. */
  identity(_name: string): ConfiguredIdentity {
    return { name: null, id: null, address: null };
  }
  /** Translates a member from a plan into its name in the drill. Some plans use the ids that the servers chose. */
  memberName(word: string): string {
    return word;
  }
  /** Converts the key of a log entry to the key that the client wrote. */
  protected clientKey(storedKey: string): string {
    return storedKey;
  }
  /** @throws {CouldNotRunError} If a recovered cluster cannot add members. */
  requireGrowth(): void {}
  /** Prepares a member for joining, and returns its address. */
  abstract prepare(id: string): Promise<string>;
  /** Lets a prepared member join. @param settings The start settings from the recovery plan. */
  abstract join(id: string, settings: readonly string[]): Promise<void>;

  checkTarget(): ReturnType<ClusterStage['checkTarget']> {
    return Promise.resolve({ connection: this.connection(), variables: this.checkVariables });
  }

  /** The addresses for clients. */
  endpoints(): readonly string[] {
    return this.connection().endpoints;
  }

  /** The writes of this drill (`key mark`) that a member's log contains. */
  async writesIn(reading: MemberReading): Promise<ReadonlySet<string>> {
    const decode = await decoderFor(reading.report);
    const found = new Set<string>();
    for (const record of reading.records()) {
      const entry = record.type === 'entry' ? decode(record) : null;
      // A mark is in the key or, where values are appended to, in the value. Consul writes transactions.
      for (const { key: storedKey, value } of entry === null ? [] : [entry, ...(entry.nested ?? [])]) {
        const key = this.clientKey(storedKey ?? '');
        if (!key.startsWith(DRILL_PREFIX)) continue;
        const parts = key.split('/');
        const mark = parts[3] ?? (value && parseMarks(value)[0]);
        if (mark !== undefined) found.add(`${parts.slice(0, 3).join('/')} ${mark}`);
      }
    }
    return found;
  }

  /** The data directories of these members, by name. */
  dataDirs(ids: readonly string[]): Record<string, string> {
    return Object.fromEntries(ids.map((id) => [id, this.dataDir(id)]));
  }

  /** Copies the data directory of a stopped member, and returns the path of the copy. */
  copyDataDir(id: string, name = id): string {
    const copy = path.join(this.options.scratch, 'copies', name);
    fs.cpSync(this.dataDir(id), copy, { recursive: true });
    return copy;
  }

  /** Connects to the members that are currently running. */
  async live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T> {
    return withConnection(productNamed(this.kind).connect(this.connection()), work);
  }

  /** Starts a recovered member, which is then the only member of the cluster. */
  async startAlone(id: string): Promise<void> {
    this.rebuilding.add(id);
    this.members = [id];
    this.voting = new Set([id]);
    await this.start(id);
    this.rebuilding.delete(id);
  }

  /** Checks that there was no election. The check is skipped if a busy machine delayed a member enough to cause one. */
  checkNoElection(name: string, hadNone: boolean, detail: string, sinceMs: number): void {
    const samples = this.recorder.samples.filter(({ atMs }) => atMs > sinceMs);
    const heldUpMs = Math.max(0, ...samples.map(({ tookMs }) => tookMs));
    const isMachine = !hadNone && heldUpMs >= SHORTEST_ELECTION_MS[this.file.timing];
    const excuse = `; not judged: the machine held a member up for ${Math.round(heldUpMs)} ms`;
    this.recorder.check(name, isMachine ? null : hadNone, `${detail}${isMachine ? excuse : ''}`);
  }
}
