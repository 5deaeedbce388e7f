import fs from 'node:fs';
import path from 'node:path';
import { decoderFor } from '../../inspect/decoders.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import type { Connection } from '../../../live/connection.ts';
import { openLiveCluster } from '../../connect/registry.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { ApplyWorld } from '../../recover/apply/world.ts';
import type { Measure } from '../judge.ts';
import { gapAfter } from '../timeline.ts';
import { DRILL_PREFIX, marksOf } from '../traffic.ts';
import { ClusterStage } from './stage.ts';
import type { ConnectionFlags } from '../../../model/command.ts';

/** A member that hears of no leader for this long may campaign. */
const SHORTEST_ELECTION_MS = { fast: 150, calm: 1500 } as const;

/** Members that the drill started itself: their disks can be read, and recovered from. */
export abstract class DrillStage extends ClusterStage {
  /** Flags by which commands find this cluster, for the steps of the report. */
  abstract readonly flags: ConnectionFlags;
  /** A pause between acknowledgements that only the loss of a leader makes, and how soon it has to begin. */
  abstract readonly gap: { readonly gapMs: number; readonly withinMs: number };
  abstract connection(): Connection;
  abstract dataOf(id: string): string;
  /** How a plan is carried out here: the member that runs afterwards, and where it is made; null: in place. */
  abstract recovery(plan: RecoveryPlan): { id: string; into: string | null; world: ApplyWorld };
  /** The member that a plan means: on some disks members are known by ids that the servers gave themselves. */
  memberMeant(word: string): string {
    return word;
  }
  /** Why a recovered cluster could not take in members again; null: it can. */
  whyNoGrowth(): string | null {
    return null;
  }
  /** Readies a member that is to join, and gives its address. */
  abstract prepare(id: string): Promise<string>;
  /** Has it join, once the cluster knows of it. @param settings What the plan says to start it with. */
  abstract join(id: string, settings: readonly string[]): Promise<void>;

  endpoints(): readonly string[] {
    return this.connection().endpoints;
  }

  /** The writes of this drill (`key mark`) that the log of a disk holds. */
  async writesIn(reading: MemberReading): Promise<ReadonlySet<string>> {
    const decode = await decoderFor(reading.report);
    const found = new Set<string>();
    for (const record of reading.records()) {
      const entry = record.type === 'entry' ? decode(record) : null;
      // A mark is in the value, and on some servers in the key as well. Consul writes transactions.
      for (const { key, value } of entry === null ? [] : [entry, ...(entry.nested ?? [])]) {
        if (!key?.startsWith(DRILL_PREFIX)) continue;
        const parts = key.split('/');
        const mark = (this.file.machine ?? 'kv') === 'kv' ? value && marksOf(value)[0] : parts[3];
        if (mark !== undefined) found.add(`${parts.slice(0, 3).join('/')} ${mark}`);
      }
    }
    return found;
  }

  /** Their disks by label, to recover from. */
  disksOf(ids: readonly string[]): Record<string, string> {
    return Object.fromEntries(ids.map((id) => [id, this.dataOf(id)]));
  }

  /** A copy of a disk that is not in use. */
  copyOf(id: string, name = id): string {
    const copy = path.join(this.options.scratch, 'copies', name);
    fs.cpSync(this.dataOf(id), copy, { recursive: true });
    return copy;
  }

  /** Opens the cluster the way the live commands do, and closes it however the work ends. */
  async live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T> {
    const cluster = await openLiveCluster(this.kind, this.connection());
    return work(cluster).finally(() => cluster.close());
  }

  /** Starts a recovered member: from now on it is the whole cluster. */
  async startAlone(id: string): Promise<void> {
    this.rebuilding.add(id);
    this.members = [id];
    this.voting = new Set([id]);
    await this.start(id);
    this.rebuilding.delete(id);
  }

  /** From a fault that takes the leader to the first write acknowledged by another. @param untilMs The next fault. */
  election(faultMs: number, from = 'leader killed', untilMs = Number.POSITIVE_INFINITY): Measure {
    const endings = this.traffic.endings.filter(({ atMs }) => atMs < untilMs);
    const took = gapAfter(endings, faultMs, this.gap);
    return { ms: took === null ? null : Math.round(took), from, to: 'first write acknowledged by another leader' };
  }

  /** Checks that nothing caused an election. One that the machine caused, by holding a member up, proves nothing. */
  checkNoElection(name: string, hadNone: boolean, detail: string, sinceMs: number): void {
    const samples = this.recorder.samples.filter(({ atMs }) => atMs > sinceMs);
    const heldUpMs = Math.max(0, ...samples.map(({ tookMs }) => tookMs));
    const isMachine = !hadNone && heldUpMs >= SHORTEST_ELECTION_MS[this.file.timing];
    const excuse = `; not judged: the machine held a member up for ${Math.round(heldUpMs)} ms`;
    this.recorder.check(name, isMachine ? null : hadNone, `${detail}${isMachine ? excuse : ''}`);
  }
}
