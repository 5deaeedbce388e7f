// Kubernetes does not show the working directory of an image. If a path is relative, the process is asked for it.
import { InspectorError, UsageError } from '../../../errors.ts';
import { type Host, HostError, type Orchestrator } from '../../host.ts';
import { resultOrError, unlessFailed } from '../../../live/failures.ts';
import { CLEAR_FORECAST } from '../../../model/forecast.ts';
import { findRelativePath } from '../../settings/read-settings.ts';
import type { HostServer } from '../find-server.ts';

type Read = Pick<HostServer, 'settings' | 'dataGap'> & { readonly data: { readonly dataDir: string } };

export interface StartDirectory<Server> {
  readonly directory: string;
  /** As it was read from that directory. */
  readonly server: Server;
  /** A notice if the directory is a guess, and an obstacle if the data could not be found again after a stop. */
  readonly remarks: Pick<HostServer, 'notice' | 'nextStart'>;
}

/** @param workingDir That in the specification of the container. */
export async function findStartDirectory<Server extends Read>(
  pod: Pick<Host, 'name' | 'run'> & Pick<Orchestrator, 'needsHelper'>,
  workingDir: string | undefined,
  read: (directory: string) => Promise<Server>,
): Promise<StartDirectory<Server>> {
  if (workingDir !== undefined) return { directory: workingDir, server: await read(workingDir), remarks: {} };
  const first = await resultOrError(read('/'));
  if (first instanceof HostError) throw first;
  const relative = first instanceof InspectorError ? null : findRelativePath(first.settings);
  // A file that was not found may have a relative path too.
  if (!(first instanceof InspectorError) && relative === null && first.dataGap?.kind !== 'settings')
    return { directory: '/', server: first, remarks: {} };

  const asked = (await pod.needsHelper()) ? null : await unlessFailed(pod.run('readlink /proc/1/cwd'));
  if (asked?.code !== 0) {
    if (first instanceof InspectorError) throw first;
    if (relative === null) return { directory: '/', server: first, remarks: {} };
    const notice = `${pod.name} has the relative path ${relative} and no workingDir, so / is assumed`;
    return { directory: '/', server: first, remarks: { notice } };
  }
  const directory = asked.stdout.trim();
  const server = await read(directory);
  if (!(first instanceof InspectorError) && first.data.dataDir === server.data.dataDir)
    return { directory, server, remarks: {} };
  const obstacle = new UsageError(
    `the settings of ${pod.name} have a relative path, and only its process shows that it starts at ${directory}`,
    `Make that path absolute, or give the container the workingDir ${directory}`,
  );
  const drift = { ...CLEAR_FORECAST, obstacles: [obstacle] };
  return { directory, server, remarks: { nextStart: { settings: server.settings, fixed: [], drift } } };
}
