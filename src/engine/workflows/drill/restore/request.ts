import type { RehearsalServerOptions } from '../../../live/servers/rehearsal.ts';
import type { RestorePlan } from '../../../model/restore-plan.ts';
import type { AllowedAddress } from '../../../sites/cut/cut.ts';
import { joinAddress } from '../../../system/route.ts';
import type { RunOptions } from '../../recover/run/options.ts';
import type { DrillSource } from '../source.ts';
import { DEFAULT_LIMITS } from './scenario.ts';

type SharedWithRecovery = Pick<
  RunOptions,
  | 'tool'
  | 'repo'
  | 'snapshot'
  | 'identity'
  | 'timeline'
  | 'beforeMs'
  | 'until'
  | 'binary'
  | 'overrides'
  | 'keys'
  | 'unsealCommand'
  | 'authorityKey'
  | 'instruct'
  | 'progress'
  | 'onEvent'
  | 'onWait'
  | 'onWarning'
>;

/** One restore drill. The flags have already been merged into the drill file of `source`. */
export interface RestoreRequest extends SharedWithRecovery {
  readonly source: DrillSource;
  /** The command that repeats the drill. */
  readonly command: string;
  /** How to start a server on this machine. */
  readonly server: RehearsalServerOptions;
  /** Whether the recovery on the targets is tried on this machine first, as `recover run` does by default. */
  readonly isRehearsed: boolean;
  /** A private directory for the download, which the caller removes. */
  readonly scratch: string;
  readonly allowed: readonly AllowedAddress[];
  readonly signal: AbortSignal;
  readonly onPhase: (name: string) => void;
}

export type Targets = Pick<RunOptions, 'hosts' | 'names' | 'hints' | 'access'>;

/** A check may have to start an application. */
export const CHECK_MS = 15 * 60_000;

/** The age of a file that the operator has chosen says nothing about the backups, so it has no default limit. */
export function listLimits({ source: { file }, repo }: Pick<RestoreRequest, 'source' | 'repo'>) {
  return (['rtoMs', 'rpoMs'] as const).flatMap((name): RestorePlan['objectives'] => {
    const limit = file.objectives?.[name];
    if (limit !== undefined) return [{ name, limit }];
    return name === 'rpoMs' && repo === undefined ? [] : [{ name, limit: DEFAULT_LIMITS[name], isDefault: true }];
  });
}

export function nameSource({ repo, snapshot }: RestoreRequest): string {
  return repo ?? snapshot ?? '';
}

export function showAllowed({ allowed }: Pick<RestoreRequest, 'allowed'>): string[] {
  return allowed.map(({ host, port }) => (port === null ? host : joinAddress(host, port)));
}
