import { InspectorError, RefusedError } from '../../../errors.ts';
import { type ConnectedCluster, whileLocked } from '../../../operations/change/connected-cluster.ts';
import { REAL_CLOCK } from '../../../system/wait.ts';
import { applyCures, type Examination } from './examine.ts';
import type { Cure } from './maintenance.ts';

interface CureOptions {
  /** For one step. */
  readonly timeoutMs: number;
  /** Is called under the lock, before the first step. */
  readonly onBegin: () => void;
  readonly begun: (cure: Cure) => void;
  /** Is given the error of a step that was not refused, before it is thrown. */
  readonly onFailure: (error: InspectorError) => void;
}

/** Takes the steps of an examination under the lock. */
export async function cureCluster(
  opened: ConnectedCluster,
  { list, cures }: Examination,
  { onBegin, onFailure, ...options }: CureOptions,
): Promise<void> {
  // Defragmenting replaces the file at the path of the database.
  await (await import('../../../operations/observe/lost-files.ts')).refuseStops(opened.hosts?.servers ?? []);
  await whileLocked(opened, list, { command: 'doctor', kind: null, lock: 'optional' }, ({ change }) => {
    onBegin();
    return applyCures(opened.cluster, cures, { ...options, pause: REAL_CLOCK.pause, gate: change.gate }).catch(
      (error: unknown) => {
        if (error instanceof InspectorError && !(error instanceof RefusedError)) onFailure(error);
        throw error;
      },
    );
  });
}
