// Removes the copy of a restore drill. It needs only what the targets show, so any operator can do it after a kill.
import { refuseUsedSpares } from '../../../cluster/spares.ts';
import { InspectorError, PartialError, UsageError } from '../../../errors.ts';
import { resultOrError } from '../../../live/failures.ts';
import type { CutRecord, RecordedSpare } from '../../../model/cut-record.ts';
import { showList, showTime } from '../../../model/measure-words.ts';
import type { Gate } from '../../../operations/change/gate.ts';
import { readLeftCuts } from '../../../operations/change/left-cuts.ts';
import { stopTogether } from '../../../operations/restart/stop-together.ts';
import type { Cut } from '../../../sites/cut/cut.ts';
import { finishInterruptedChange, journalsOf, setDataAside, undoDataChange } from '../../../sites/data.ts';
import { listData } from '../../../sites/data/listing.ts';
import { holdsCopy, purgeChanges } from '../../../sites/data/drill-copy.ts';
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
  /** The servers of that drill that hold nothing but its copy, or no client data at all. */
  readonly own: readonly { readonly server: HostServer; readonly spare: RecordedSpare }[];
  /** Its other targets, which were not named, and stay as they are. */
  readonly unnamed: readonly string[];
}

export interface CurrentDrill {
  readonly record: CutRecord;
  /** False if no cut could be proven, so that none has to stand. */
  readonly hasCut: boolean;
}

const MAY_BE_REAL =
  'A restore drill has run there, but this data is not proven to be its copy, so nothing is deleted. To keep it, run ' +
  'recover run on these targets, which removes what is left of the drill. If it is the copy, stop those servers, ' +
  'empty their data directories, and repeat this command';

/** The id under which the files that a target had before the drill are set aside. */
export function firstChangeId(runId: string): string {
  return `${runId}-0`;
}

/**
 * It only reads.
 * @param current The drill of this process, whose copy may be there even if its record is not.
 * @returns Null if the targets show no drill.
 * @throws {RefusedError} `target-in-use`, if there is data that is not proven to be the drill's.
 */
export async function findRemains(
  { servers, access, cut }: CutTargets,
  current?: CurrentDrill,
): Promise<Remains | null> {
  const states = await readLeftCuts(cut, servers);
  if (states.length === 0 && current === undefined) return null;
  const record = states.map((state) => state.record).find((each) => each !== null) ?? null;
  const unnamed = (record?.spares ?? [])
    .map(({ host }) => host)
    .filter((name) => !servers.some(({ host }) => host.name === name));
  const found = await settleAll(
    servers.map(async (server) => {
      const state = states.find(({ host }) => host === server.host.name);
      const isRecorded = record !== null && state?.record?.runId === record.runId;
      const spare = isRecorded ? findSpare(record, server, unnamed) : undefined;
      const isHeld = state?.stands === true || (current?.hasCut === false && record?.runId === current.record.runId);
      const isCopy =
        isRecorded && spare !== undefined && isHeld && (await holdsCopy(server.data, record.runId, spare.journals));
      return { server, spare, isCopy, hasRemains: state !== undefined || current !== undefined };
    }),
  );
  const doubtful = found.filter(({ isCopy }) => !isCopy);
  const spares = await examineSpares(
    doubtful.map(({ server }) => server),
    access,
  );
  const withRemains = spares.filter((_, at) => doubtful[at]?.hasRemains);
  const others = spares.filter((spare) => !withRemains.includes(spare));
  const refusal = refuseUsedSpares(others) ?? refuseUsedSpares(withRemains, MAY_BE_REAL);
  if (refusal !== null) throw refusal;
  return { record, unnamed, own: found.flatMap(({ server, spare }) => (spare === undefined ? [] : { server, spare })) };
}

/** Containers share one cut, so they can only be cleaned up together. @throws {UsageError} */
function findSpare(record: CutRecord, { host, data }: HostServer, unnamed: readonly string[]) {
  const { spares, operator, startedAt } = record;
  const spare = spares.find((each) => each.host === host.name);
  if (spare !== undefined && (unnamed.length === 0 || host.abilities.hasOwnCut))
    return spare.dataDir === data.dataDir ? spare : undefined;
  const names = showList(spares.map((each) => each.host));
  throw new UsageError(
    `the restore drill that ${operator} began at ${showTime(startedAt)} on ${names} is unfinished`,
    'Name those targets, by these names. The drill then cleans them up first',
  );
}

/** Stops the servers that still have the copy of this drill. Somebody may have put real data on the others. */
export async function stopOwnCopy(
  { servers, access }: CutTargets,
  { runId, spares }: CutRecord,
  gate: Gate,
): Promise<void> {
  const earlier = spares.flatMap(({ journals }) => journals);
  const areOwn = await settleAll(servers.map(({ data }) => holdsCopy(data, runId, earlier)));
  await stopTogether(
    servers.filter((_, at) => areOwn[at]),
    gate,
    access,
  );
}

/**
 * Leaves the targets as the drill has found them. It can be interrupted anywhere, and repeated.
 * @param findServers Reads the settings again.
 */
export async function removeRemains(
  { record, own }: Remains,
  { servers, access, cut }: CutTargets,
  gate: Gate,
  findServers: () => Promise<readonly HostServer[]>,
  warn: (text: string) => void,
): Promise<void> {
  if (record === null || own.length === 0) return cut.lift(servers);
  // A member that still ran would send its data to one that has been emptied.
  const copies = own.map(({ server }) => server);
  await stopTogether(copies, gate, access);
  await cut.endProcesses?.(copies);
  await settleAll(own.map(({ server, spare }) => gate.overwrite(spare.host, () => removeCopy(server, spare, record))));
  const restored = await findServers();
  await settleAll(
    restored.map(async ({ host, service }) => {
      const { spare } = own.find((each) => each.spare.host === host.name) ?? {};
      // An orchestrator starts the server by itself.
      if (spare !== undefined && host.orchestrator !== undefined) await service.release?.();
      else if (spare?.wasRunning === true) {
        // An empty server may have been failing before the drill too, and must not keep the cut in place.
        const failure = await resultOrError(gate.start(host.name, service));
        if (failure instanceof InspectorError) warn(`The empty server is not running again: ${failure.message}.`);
      }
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
