import { UnreachableError } from '../../../errors.ts';
import type { CallOptions, Maintenance, MemberSpace, RaisedAlarm } from '../../../live/cluster.ts';
import { commandText } from '../../../model/command.ts';
import type { MemberId } from '../../../model/raft.ts';
import type { EtcdClient } from './etcd-client.ts';
import { toEtcdFailure } from './etcd-failures.ts';
import type { EtcdStatus } from './merge-members.ts';
import { type EtcdMethod, METHODS, toDecimalId, toHexId } from './methods.ts';

const NO_SPACE = 1;
const CORRUPT = 2;
const DEACTIVATE = 2;
const SEE_DOCTOR = `Check the state of the cluster: ${commandText('doctor')}`;

/** Frees space in etcd's databases. Compaction removes history, and only defragmentation then shrinks the file. */
export class EtcdMaintenance implements Maintenance {
  constructor(
    private readonly client: EtcdClient,
    private readonly statuses: (options: CallOptions) => Promise<readonly EtcdStatus[]>,
  ) {}

  async space(options: CallOptions): Promise<MemberSpace[]> {
    return (await this.statuses(options)).map(({ memberId, dbBytes, usedBytes, quotaBytes }) => ({
      member: memberId,
      fileBytes: dbBytes,
      usedBytes,
      quotaBytes,
    }));
  }

  async compact(options: CallOptions): Promise<number> {
    const statuses = await this.statuses(options);
    const revision = Math.max(0, ...statuses.map((status) => status.revision));
    const request = { revision, physical: true };
    const at = statuses.find(({ isLearner }) => !isLearner);
    await this.call(at, METHODS.compact, request, 'compact', options).catch((error: unknown) => {
      if (!/has been compacted/.test(String(error))) throw error; // Another client compacted first.
    });
    return revision;
  }

  async defragment(id: MemberId, options: CallOptions): Promise<void> {
    const at = (await this.statuses(options)).find(({ memberId }) => memberId === id);
    await this.call(at, METHODS.defragment, {}, 'defragment', options);
  }

  async endSpaceAlarm(options: CallOptions): Promise<void> {
    const at = (await this.statuses(options)).find(({ isLearner }) => !isLearner);
    const request = { action: 0, memberId: '0', alarm: NO_SPACE };
    const { alarms } = await this.call(at, METHODS.alarm, request, 'alarms', options);
    for (const { memberId } of alarms)
      await this.call(at, METHODS.disarm, { action: DEACTIVATE, memberId, alarm: NO_SPACE }, 'end the alarm', options);
  }

  async alarms(options: CallOptions): Promise<RaisedAlarm[]> {
    const at = (await this.statuses(options)).find(({ isLearner }) => !isLearner);
    const { alarms } = await this.call(at, METHODS.alarm, { action: 0, memberId: '0', alarm: 0 }, 'alarms', options);
    return alarms.map(({ alarm, memberId }) => ({
      kind: alarm === NO_SPACE ? 'no-space' : alarm === CORRUPT ? 'corrupt' : 'other',
      member: memberId === '0' ? null : toHexId(memberId),
    }));
  }

  async endCorruptionAlarm(id: MemberId, options: CallOptions): Promise<void> {
    const at = (await this.statuses(options)).find(({ isLearner }) => !isLearner);
    const request = { action: DEACTIVATE, memberId: toDecimalId(id), alarm: CORRUPT };
    await this.call(at, METHODS.disarm, request, 'end the alarm', options);
  }

  private async call<Request, Response>(
    at: EtcdStatus | undefined,
    method: EtcdMethod<Request, Response>,
    request: Request,
    what: string,
    { timeoutMs, beforeSend }: CallOptions,
  ): Promise<Response> {
    if (at === undefined) throw new UnreachableError(`${what}: the member does not answer`, SEE_DOCTOR);
    beforeSend?.();
    return this.client.call(at.endpoint, method, request, timeoutMs).catch((error: unknown) => {
      throw toEtcdFailure(error, what, method.effect, SEE_DOCTOR);
    });
  }
}
