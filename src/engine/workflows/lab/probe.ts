import { encodeJson } from '../../raft/client/json-client.ts';
import { RaftClient } from '../../raft/client/raft-client.ts';
import { encodeKvCommand } from '../../raft/native/kv-command.ts';
import { UnreachableError } from '../../errors.ts';
import type { LabConnection } from './lab-file.ts';
import { commandText } from '../../model/command.ts';

/** Never there: deleting it is a write that leaves nothing behind. */
const PROBE_KEY = 'raft-inspector/lab/probe';

/**
 * Has the practice cluster accept one write, the way its clients will.
 * @throws {UnreachableError} When it does not within `timeoutMs`.
 */
export async function probeWrite(connection: LabConnection, timeoutMs: number): Promise<void> {
  const client = new RaftClient({
    endpoints: connection.endpoints,
    tls: connection.tls,
    clusterId: connection.clusterId,
    name: 'lab',
  });
  try {
    const { machine = 'kv' } = await client.status({ timeoutMs });
    await client.propose(probeOf(machine), { timeoutMs });
  } catch (error) {
    throw new UnreachableError(
      `no write was accepted: ${(error as Error).message}`,
      `Look at it: ${commandText('lab status')}`,
      { cause: error },
    );
  } finally {
    client.close();
  }
}

function probeOf(machine: string): Uint8Array {
  if (machine === 'jobs') return encodeJson({ op: 'remove', job: PROBE_KEY });
  if (machine === 'config') return encodeJson({ op: 'delete', key: PROBE_KEY });
  if (machine === 'registry') return encodeJson({ op: 'deregister', id: PROBE_KEY });
  return encodeKvCommand({ op: 'delete', key: Buffer.from(PROBE_KEY) });
}
