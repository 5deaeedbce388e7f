// A server under the cut often just does not answer. Its log tells whether the cut or the spare is to blame for that.
import { InspectorError, RefusedError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { WRONG_VERSION } from '../../../model/causes.ts';
import type { Diagnosis } from '../../../model/troubles.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { settleAll } from '../../../system/parallel.ts';

const LINES = 300;
/** How Go reports a connection that the cut has rejected or dropped. */
const BARRED = /dial (?:tcp|udp)[46]? (?:\S+->)?(\[[\da-f:.]+\]:\d+|[\w.-]+:\d+)/;

async function diagnose({ service, product }: HostServer): Promise<Diagnosis | null> {
  const log = await service.readLog(LINES);
  if (log === null || log.trim() === '') return null;
  const { explainLines } = await import('../../doctor/log/explain.ts');
  const [report] = await explainLines((onLine) => log.split('\n').forEach((line) => onLine(line)), product.name);
  return report.diagnosis;
}

/** Returns the refusal that a diagnosis amounts to if it says nothing about the backup, or null. */
export function blameSetting(
  { host, product }: Pick<HostServer, 'host' | 'product'>,
  { cause, summary, evidence }: Diagnosis,
): RefusedError | null {
  const said = `on ${host.name}, the log says: ${summary} (${evidence[0] ?? ''})`;
  if (cause === WRONG_VERSION.id)
    return new RefusedError('release-too-old', said, 'Install the release that the cluster runs on these spares');
  // Other addresses in the log may be production's members, which must never be opened.
  const address = evidence.map((line) => BARRED.exec(line)?.[1]).find((each) => each !== undefined);
  if (address === undefined || !product.recovery.copy.causesOfIsolation.includes(cause)) return null;
  return new RefusedError(
    'copy-needs-address',
    `the copy needs ${address}, which the cut bars; ${said}`,
    `If the copy may use that service, add --allow-server-address ${address}`,
  );
}

/** Returns the error to report in the place of `error`. */
export async function explainFailure(
  error: InspectorError,
  servers: readonly HostServer[],
  warn: (text: string) => void,
): Promise<InspectorError> {
  const found = await settleAll(
    servers.map(async (server) => ({ server, diagnosis: await unlessFailed(diagnose(server)) })),
  );
  const known = found.flatMap(({ server, diagnosis }) => (diagnosis === null ? [] : { server, diagnosis }));
  const refusal = known.map(({ server, diagnosis }) => blameSetting(server, diagnosis)).find((each) => each !== null);
  if (refusal !== undefined) return refusal;
  for (const { server, diagnosis } of known)
    warn(`The log on ${server.host.name} says: ${diagnosis.summary} (${diagnosis.evidence[0] ?? ''}).`);
  return error;
}
