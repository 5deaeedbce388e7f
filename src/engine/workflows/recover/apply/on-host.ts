import type { HostData } from '../../../hosts/data.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import type { Progress } from '../../../model/reading.ts';
import type { OpenedMember, OpenOptions } from '../../../places/open.ts';

/**
 * Brings the copy of a member's data in the case up to date, and reads it. Only what has changed since the last call
 * crosses the network. The host is only read. The member's `path` is `host:dataDir`, and a plan made from it can be
 * given to `applyOnHost`.
 * @throws {HostError} A host that cannot be used is never returned as an unreadable member.
 */
export declare function openHostData(
  data: HostData,
  caseDir: string,
  options: OpenOptions & { readonly label?: string },
): Promise<OpenedMember>;

/**
 * Applies a plan to the data on a host, whose server must be stopped. The result is built and checked on this machine,
 * from the copy in the case, and only what differs is sent. The host keeps the original files, and `undoDataChange`
 * with the same id brings them back. The same call finishes an interrupted one. The caller asks the other voters.
 * @throws {DriftError} If the data on the host is not what the plan was made for.
 */
export declare function applyOnHost(
  plan: RecoveryPlan,
  data: HostData,
  options: { readonly caseDir: string; readonly changeId: string; readonly progress?: Progress | undefined },
): Promise<{ keptIn: string }>;
