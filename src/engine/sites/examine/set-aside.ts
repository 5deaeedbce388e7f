import { WORK_DIRECTORY } from '../../system/not-data.ts';
import { shellScript } from '../../system/shell-script.ts';
import type { Host } from '../host.ts';
import { runTask, splitRecords } from '../task.ts';
import { LIMITS } from './limits.ts';

/** A directory in which changes have kept the earlier files of a member. */
export interface SetAside {
  readonly directory: string;
  readonly bytes: number;
}

/** Less than this is only the journals of those changes. */
const LEAST_BYTES = 1024 * 1024;

/** Measures the work directories inside the directories of a member, and beside them. */
export async function measureSetAside(files: {
  host: Host;
  dataDir: string;
  walDir: string | null;
}): Promise<SetAside[]> {
  const own = [files.dataDir, files.walDir ?? []].flat().map((directory) => directory.replace(/\/+$/, ''));
  const places = own.flatMap((directory) => [`${directory}/${WORK_DIRECTORY}`, `${directory}${WORK_DIRECTORY}`]);
  const script = shellScript('sites/examine/shell/set-aside.sh');
  return splitRecords(await runTask(files.host, 'measure the data that was set aside', script, places, LIMITS), 2)
    .map(([size = '', directory = '']) => ({ directory, bytes: 1024 * Number(size) }))
    .filter(({ bytes }) => bytes >= LEAST_BYTES);
}
