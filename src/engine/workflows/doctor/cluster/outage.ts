import { type InspectorError, UnreachableError } from '../../../errors.ts';
import {
  command,
  commandText,
  formatArguments,
  placeholder,
  PROGRAM,
  unquoted,
  type Word,
} from '../../../model/command.ts';
import { counted } from '../../../model/measure-words.ts';
import { type DoctorCheck, wrong } from '../../../model/doctor-check.ts';
import type { Product } from '../../../products/product.ts';
import { knownReply } from './probes.ts';
import { type EndpointRow, hasTold, isRunning } from '../../../cluster/endpoints.ts';
import { type MemberList, toleranceOf } from '../../../live/member-list.ts';
import { isRefused } from '../../../live/endpoint-state.ts';

/** The advice of a check contains this until the hosts are known. */
export const RECOVER_ON_HOSTS = `${PROGRAM} ${formatArguments(command('recover run', [], { host: placeholder('hosts') }))}`;
/** The way on when members do not come back. */
export const IF_LOST = `If they are lost, see what a recovery would do: ${RECOVER_ON_HOSTS}`;

/** The way on when a majority has new addresses. It continues a sentence. */
export function movedAdvice({ health }: Product, moves: readonly Word[] = [unquoted('<member>=<host:port>')]): string {
  return health.movesAllVoters
    ? `stop them all and plan the move: ${commandText('recover plan', [placeholder('data directories')], { 'new-address': moves })}`
    : `stop them all and recover one: ${commandText('recover plan', [placeholder('data directory')], { 'self-address': placeholder('address') })}`;
}

/** Whether enough voters are running, so that only their addresses have to be corrected. */
export function hasMovedMajority({ members }: MemberList): boolean {
  const running = members.filter(
    ({ role, healthy, movedTo }) => role === 'voter' && (healthy || movedTo !== undefined),
  );
  return running.some(({ movedTo }) => movedTo !== undefined) && running.length >= toleranceOf(members).quorum;
}

export function ifMoved(product: Product): string {
  return `If their addresses have changed, ${movedAdvice(product)}`;
}

function describeRow(row: EndpointRow): string {
  const reply = knownReply(row);
  if (reply !== null) return `${reply.endpoint} ${reply.problem}`;
  return row.endpoint === null ? (row.problem ?? '') : `${row.endpoint}: ${row.problem ?? 'it names a leader'}`;
}

/** Whether a server has told its state, and none has a leader. */
function isLeaderless(rows: readonly EndpointRow[]): boolean {
  return rows.some(hasTold) && !rows.some(({ state }) => state === 'serving');
}

/** Whether the rows show an outage, as opposed to a mistake in the command or its credentials. */
export function isOutage(rows: readonly EndpointRow[]): boolean {
  return isLeaderless(rows) || (rows.length > 1 && rows.every(({ state }) => state !== 'serving' && !isRefused(state)));
}

function adviceFor(rows: readonly EndpointRow[], product: Product | null = null): string {
  if (rows.every(({ state }) => state === 'empty'))
    return 'The servers named here have no data. Name the other servers too, because a cluster may exist that they only have to join. Create or restore one only if no server has data';
  if (rows.every(({ state }) => state === 'removed')) return 'Name the endpoints of the present members';
  if (rows.length > 1 && rows.every(isRunning))
    return `Check that the servers reach each other at their peer addresses${product === null ? '' : `. ${ifMoved(product)}`}`;
  const changed = rows.every(isRunning)
    ? `If this server has a new address or id, run ${commandText('doctor host')} on its host. `
    : '';
  return `${changed}${adviseOnServers(rows)}. ${IF_LOST}`;
}

function adviseOnServers(rows: readonly EndpointRow[]): string {
  const sealed = rows.filter(({ state }) => state === 'sealed');
  if (sealed.length === 0) return 'Start the servers that are down';
  return sealed.every(({ unsealsItself }) => unsealsItself === true)
    ? 'The sealed servers use auto-unseal, so read in their logs what they lack. Start the servers that are down'
    : 'Unseal the sealed servers, and start those that are down';
}

/** The checks for servers that answer, but list their members only through a leader. Null in any other case. */
export function checksWithoutList(rows: readonly EndpointRow[], product: Product | null = null): DoctorCheck[] | null {
  if (!isLeaderless(rows)) return null;
  const down = rows.filter((row) => !isRunning(row));
  const running = rows.length - down.length;
  const seen = `${running} of ${counted(rows.length, 'server')} named here can vote`;
  const fix = adviceFor(rows, product);
  const isTooFew = rows.length > 1 && running * 2 <= rows.length;
  return [
    { name: 'leader', ok: false, detail: 'there is no leader that the servers named here know' },
    ...(down.length === 0 ? [] : [{ name: 'members', ok: false, detail: down.map(describeRow).join('; ') }]),
    isTooFew
      ? wrong('majority', `${seen}, which is not a majority`, fix)
      : { name: 'majority', ok: null, detail: `${seen}; without a leader they do not list the voters`, fix },
  ];
}

/** Replaces the failure of one endpoint by a sentence about all of them, if they show an outage. */
export function describeOutage(error: InspectorError, rows: readonly EndpointRow[]): InspectorError {
  if (!(error instanceof UnreachableError)) return error;
  const isAnswered = isLeaderless(rows);
  if (!isAnswered && (rows.length < 2 || rows.some(({ state }) => state === 'serving'))) return error;
  const headline = isAnswered ? 'there is no leader' : 'no member answers';
  const hint = isOutage(rows) ? adviceFor(rows) : error.hint;
  const message = `${headline}: ${rows.map(describeRow).join('; ')}`;
  return new UnreachableError(message, hint, { cause: error, lines: [headline] });
}
