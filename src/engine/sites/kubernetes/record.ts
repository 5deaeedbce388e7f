import { promisify } from 'node:util';
import zlib from 'node:zlib';
import { orElse } from '../../system/or-else.ts';
import type { RecordPlace } from '../transport.ts';
import { hasStatus } from './api.ts';
import { readLeaseHolder } from './lease.ts';
import type { Labels } from './objects.ts';
import type { Workload } from './workload.ts';

const MAX_FILE_BYTES = 64 * 1024 ** 2;
const PACKED = '.gz';

/** Keeps the files in a ConfigMap beside the StatefulSet. They are compressed, since it holds at most 1 MiB. */
export function recordOf(workload: Workload): RecordPlace {
  const { api, ownName } = workload;
  return {
    name: `the ConfigMap ${api.namespace}/${ownName}`,
    isShared: true,
    async read() {
      const entries = Object.entries((await api.get('configmaps', ownName))?.binaryData ?? {});
      // A file that cannot be unpacked is returned empty, which its reader takes for damage.
      const unpack = (packed: string): string =>
        orElse(
          () => zlib.gunzipSync(Buffer.from(packed, 'base64'), { maxOutputLength: MAX_FILE_BYTES }).toString(),
          '',
        );
      return new Map(entries.map(([key, packed]) => [key.slice(0, -PACKED.length), unpack(packed)]));
    },
    async write(name, text) {
      const binaryData = { [`${name}${PACKED}`]: (await promisify(zlib.gzip)(text)).toString('base64') };
      await writeOwnConfigMap(workload, 'binaryData', binaryData);
    },
    readHolder: () => readLeaseHolder(workload),
  };
}

/** Sets keys of the tool's ConfigMap, and leaves its other keys as they are. */
export async function writeOwnConfigMap(
  workload: Workload,
  field: 'data' | 'binaryData',
  values: Labels,
): Promise<void> {
  const { api, ownName } = workload;
  await workload.confirmLease();
  try {
    await api.patch('configmaps', ownName, { [field]: values });
  } catch (error) {
    if (!hasStatus(error, 404)) throw error;
    const labels = { 'app.kubernetes.io/managed-by': 'raft-inspector' };
    await api.create('configmaps', { metadata: { name: ownName, labels }, [field]: values });
  }
}
