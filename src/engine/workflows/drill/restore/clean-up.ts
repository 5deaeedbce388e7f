// Removes the copy of a restore drill. It needs only what the targets show, so any operator can do it after a kill.
import { refuseUsedSpares } from '../../../cluster/spares.ts';
import { PartialError, RefusedError, UsageError } from '../../../errors.ts';
import { type CutRecord, parseCutRecord, type RecordedSpare } from '../../../model/cut-record.ts';
import { showList, showTime } from '../../../model/measure-words.ts';
import type { Gate } from '../../../operations/change/gate.ts';
import type { Cut } from '../../../sites/cut/cut.ts';
import { finishInterruptedChange, journalsOf, setDataAside, undoDataChange } from '../../../sites/data.ts';
import { listData } from '../../../sites/data/listing.ts';
import { purgeChanges } from '../../../sites/data/purge.ts';
import { isProductKeyFile } from '../../../sites/data/shape.ts';
import { undoSettingsChange } from '../../../sites/platforms.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { settleAll } from '../../../system/parallel.ts';
import { examineSpares } from './spares.ts';

export interface CutTargets {
  readonly servers: readonly HostServer[];
  readonly access: ClusterAccess;
  readonly cut: Cut;
}

/** What a drill has left on its targets. */
export interface Remains {
  /** Null if only a part of a cut is left. */
  readonly record: CutRecord | null;
  /** The servers whose data is proven to be the drill's: they were empty when they were cut off, and still are cut off. */
  readonly own: readonly { readonly server: HostServer; readonly spare: RecordedSpare }[];
}

const MAY_BE_REAL =
  'It may be in real use by now, so the drill deletes nothing. To keep it, run recover run on these targets, which ' +
  'removes what is left of the drill. Otherwise stop the servers, empty their data directories, and repeat this command';

/** The id under which the files that a target had before the drill are set aside. */
export function firstChangeId(runId: string): string {
  return `${runId}-0`;
}

/**
 * It only reads.
 * @returns Null if the targets show no drill.
 * @throws {RefusedError} `target-in-use`, if there is data that is not proven to be the drill's.
 */
export async function findRemains({ servers, access, cut }: CutTargets): Promise<Remains | null> {
  const states = await cut.read(servers);
  if (!states.some(({ hasRemains }) => hasRemains)) return null;
  const records = states.map(({ record }) => parseCutRecord(record));
  const record = records.find((each) => each !== null) ?? null;
  if (record !== null) refuseOtherTargets(record, servers);
  const own = servers.flatMap((server) => {
    const at = states.findIndex(({ host }) => host === server.host.name);
    const spare = record?.spares.find(({ host }) => host === server.host.name);
    const isOwn = states[at]?.stands === true && records[at]?.runId === record?.runId;
    return isOwn && spare?.dataDir === server.data.dataDir ? [{ server, spare }] : [];
  });
  const others = servers.filter((server) => !own.some((each) => each.server === server));
  const [spares] = await Promise.all([
    examineSpares(others, access),
    settleAll(own.map(({ server, spare }) => refuseLaterChange(server, spare, record?.runId ?? ''))),
  ]);
  const refusal = refuseUsedSpares(spares, `The cut of a restore drill no longer stands there. ${MAY_BE_REAL}`);
  if (refusal !== null) throw refusal;
  return { record, own };
}

function refuseOtherTargets({ spares, operator, startedAt }: CutRecord, servers: readonly HostServer[]): void {
  const names = spares.map(({ host }) => host);
  if (names.every((name) => servers.some(({ host }) => host.name === name))) return;
  throw new UsageError(
    `the restore drill that ${operator} began at ${showTime(startedAt)} on ${showList(names)} is unfinished`,
    'Name all of those targets, by these names. The drill then cleans them up first',
  );
}

/** A release that knows nothing of the cut may have put real data there. */
async function refuseLaterChange({ host, data }: HostServer, spare: RecordedSpare, runId: string): Promise<void> {
  const later = (await listData(data)).journals.find(
    ({ name }) => !spare.journals.includes(name) && !name.includes(`-${runId}-`),
  );
  if (later === undefined) return;
  const reason = `another command has replaced the data on ${host.name} since the restore drill began (${later.name})`;
  throw new RefusedError('target-in-use', reason, MAY_BE_REAL);
}

export async function stopCopy(servers: readonly HostServer[], gate: Gate): Promise<void> {
  const passes = await gate.admit(
    servers.map(({ host, service }) => ({ name: host.name, service, permit: { kind: 'confirmed-outage' } as const })),
  );
  await settleAll(passes.map((pass) => pass.stop()));
}

/**
 * Leaves the targets as the drill has found them. It can be interrupted anywhere, and repeated.
 * @param findServers Reads the settings again.
 */
export async function removeRemains(
  { record, own }: Remains,
  { servers, cut }: CutTargets,
  gate: Gate,
  findServers: () => Promise<readonly HostServer[]>,
): Promise<void> {
  if (record === null || own.length === 0) return cut.lift(servers);
  // A member that still ran would send its data to one that has been emptied.
  await stopCopy(
    own.map(({ server }) => server),
    gate,
  );
  await settleAll(own.map(({ server, spare }) => gate.overwrite(spare.host, () => removeCopy(server, spare, record))));
  const restored = await findServers();
  await settleAll(
    restored.map(async ({ host, service }) => {
      const { spare } = own.find((each) => each.spare.host === host.name) ?? {};
      // A server that cannot start alone, or at all, is left to its supervisor as it was before.
      // The engine of a container is none: it does not start one that was stopped on request.
      const isSupervised = service.release !== undefined && service.kind !== 'container';
      if (spare !== undefined && isSupervised) await service.release?.();
      else if (spare?.wasRunning === true) await gate.start(host.name, service);
    }),
  );
  await cut.lift(restored);
}

async function removeCopy(server: HostServer, spare: RecordedSpare, { runId, spares }: CutRecord): Promise<void> {
  const { data } = server;
  // `recover run` numbers its changes, and makes one for each host.
  for (let number = spares.length; number > 0; number -= 1) await undoSettingsChange(server, `${runId}-${number}`);
  await finishInterruptedChange(data);
  const before = await listData(data);
  if (journalsOf(before, firstChangeId(runId)).change !== undefined) await undoDataChange(data, firstChangeId(runId));
  else if (!spare.hadFiles && before.files.length > 0)
    await setDataAside(data, `${runId}-end-${before.journals.length}`);
  const listing = await listData(data);
  const keys = listing.keyFiles.filter(({ path }) => isProductKeyFile(path) && !spare.keyFiles.includes(path));
  await purgeChanges(
    listing,
    runId,
    keys.map(({ source }) => source),
  );
  const after = await listData(data);
  if (after.journals.some(({ name }) => name.includes(`-${runId}-`)) || (!spare.hadFiles && after.files.length > 0))
    throw new PartialError(
      `files of the drill are still in ${data.dataDir} on ${spare.host}`,
      'Stop what writes there',
    );
}
