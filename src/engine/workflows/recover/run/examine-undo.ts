import { judgeUndo, listLaterChanges, type UndoHost, type UndoVerdict } from '../../../cluster/may-undo.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { withConnection } from '../../../live/with-connection.ts';
import { isWrittenSince, journalsOf, listChangesInEffect } from '../../../sites/data.ts';
import { type Listing, listData } from '../../../sites/data/listing.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { settleAll } from '../../../system/parallel.ts';
import type { HostChange, RunJournal } from './journal.ts';

const LIST_MS = 3000;

export interface ExaminedUndo extends UndoVerdict {
  /** The servers that have to be stopped. */
  readonly pending: readonly HostServer[];
  /** The changes of any command that are in effect on the hosts. */
  readonly found: readonly HostChange[];
}

/** Looks at the servers that a run has touched, and judges its undo. It only reads. */
export async function examineUndo(
  journal: RunJournal,
  servers: readonly HostServer[],
  access: ClusterAccess,
): Promise<ExaminedUndo> {
  const hosts = await settleAll(servers.map((server) => examineHost(journal, server, access)));
  const knownIds = journal.all('rebuild').flatMap(({ rebuild }) => [...rebuild.former.ids, rebuild.memberId ?? '']);
  return {
    ...judgeUndo(hosts, knownIds),
    pending: servers.filter((_, at) => hosts[at]?.isPending),
    found: hosts.flatMap(({ name, inEffect }) => inEffect.map((changeId) => ({ host: name, changeId }))),
  };
}

async function examineHost(
  journal: RunJournal,
  server: HostServer,
  access: ClusterAccess,
): Promise<UndoHost & { readonly inEffect: readonly string[] }> {
  const { host, service, data } = server;
  const own = journal.changes.filter((change) => change.host === host.name).map(({ changeId }) => changeId);
  // Where there is no listing, as for pods, the shared record shows a later run.
  const [isRunning, listing] = await Promise.all([
    service.isRunning(),
    host.abilities.listsRunningData ? listData(data) : null,
  ]);
  const changes = listing === null ? [] : listChangesInEffect(listing);
  const inEffect = changes.map(({ id }) => id);
  const isPending = listing === null ? own.length > 0 : own.some((changeId) => isLeftToUndo(listing, changeId));
  const last = own.findLast((changeId) => inEffect.includes(changeId));
  const asked =
    isPending &&
    isRunning &&
    withConnection(access.open([server]), (cluster) => cluster.memberList({ timeoutMs: LIST_MS }));
  const [list, isWritten] = await Promise.all([
    asked === false ? null : unlessFailed(asked),
    listing !== null && last !== undefined && isWrittenSince(listing, last),
  ]);
  const seen =
    journal.all('undoing')[0]?.found?.flatMap((each) => (each.host === host.name ? each.changeId : [])) ?? [];
  const [firstAt = '', lastAt = ''] = [journal.lines[0]?.at, journal.lines.at(-1)?.at];
  const laterChanges = listLaterChanges(changes, { ids: own, seen, firstAt, lastAt });
  return { name: host.name, isPending, isRunning, isWritten, laterChanges, list, inEffect };
}

function isLeftToUndo(listing: Listing, changeId: string): boolean {
  const { change, undo } = journalsOf(listing, changeId);
  return change !== undefined && undo?.state !== 'done';
}
