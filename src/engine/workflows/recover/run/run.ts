import type { Host } from '../../../hosts/host.ts';
import type { RunEvent, RunReport } from '../../../model/run-report.ts';
import type { ClusterAccess } from '../../hosts/access.ts';
import type { ServerHints } from '../../hosts/find-server.ts';

export interface RunOptions {
  readonly hosts: readonly Host[];
  readonly hints: ServerHints;
  readonly access: ClusterAccess;
  readonly caseDir?: string | undefined;
  readonly snapshot?: string | undefined;
  readonly unsealCommand?: string | undefined;
  /** The version of this tool. */
  readonly tool: string;
  /** Set if the caller holds the lock on the hosts. */
  readonly isLocked?: boolean;
  /** Called when a step begins, with `endedAt` null, and when it ends. */
  readonly onEvent?: ((event: RunEvent) => void) | undefined;
}

/** Surveys the hosts and chooses what to do. Nothing on a host changes until `execute` is called. */
export declare function prepareRun(options: RunOptions): Promise<{ preview: RunReport; execute(): Promise<RunReport> }>;
