import net from 'node:net';
import os from 'node:os';
import type { MemberList } from '../../../live/member-list.ts';
import { stoppableLookup } from '../../../live/others/lookup.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../check.ts';
import { hostOf, isLoopback } from '../cluster/host-commands.ts';
import type { Listener } from '../host/listeners.ts';
import { helpText } from '../../../model/command.ts';

/** The address of a new member, as it was found from here. */
export interface AddressFacts {
  readonly host: string;
  readonly port: number;
  /** What the host name stands for; the host itself where it is an address; empty where it is not known. */
  readonly resolved: readonly string[];
  /** Whether one of these is an address of this host. */
  readonly isHere: boolean;
}

export async function addressFacts(address: string, timeoutMs: number): Promise<AddressFacts> {
  const host = hostOf(address);
  const resolved = net.isIP(host) === 0 ? await resolve(host, timeoutMs) : [host];
  const own = Object.values(os.networkInterfaces()).flatMap((list) => (list ?? []).map((known) => known.address));
  return {
    host,
    port: Number(/:(\d+)\/?$/.exec(address)?.[1] ?? 0),
    resolved,
    isHere: resolved.some((known) => own.includes(known) || isLoopback(known)),
  };
}

function resolve(host: string, timeoutMs: number): Promise<string[]> {
  return new Promise((settle) => {
    stoppableLookup(AbortSignal.timeout(timeoutMs))(host, { all: true }, (error, found) =>
      settle(error !== null || typeof found === 'string' ? [] : found.map(({ address }) => address)),
    );
  });
}

/** Whether the other members can reach a member that is known by this address. */
export function judgeAddress({ host, resolved }: AddressFacts, { members }: Pick<MemberList, 'members'>): DoctorCheck {
  const name = 'address';
  if (resolved.length === 0)
    return wrong(name, `${host} is not known here`, 'Check its spelling, and the DNS or /etc/hosts of every member');
  if (resolved.some((known) => known === '0.0.0.0' || known === '::'))
    return wrong(
      name,
      `${host} stands for every address of a host, and leads nowhere`,
      'Give the one that others dial',
    );
  const areLocal = members.every(({ addresses }) => addresses.every((known) => isLoopback(hostOf(known))));
  const shown = resolved.includes(host) ? host : `${host} is ${resolved.join(', ')}`;
  if (resolved.some(isLoopback) && !areLocal)
    return wrong(
      name,
      `${shown}: every other member would find itself there`,
      resolved.includes(host)
        ? 'Give an address that the other members reach'
        : `Take ${host} out of the 127.0.0.1 lines of /etc/hosts`,
    );
  if (areLocal && !resolved.some(isLoopback))
    return warning(
      name,
      `${shown}, and the other members are known as localhost: from there they cannot be reached`,
      `Give them their real addresses first: ${helpText('member update')}`,
    );
  return good(name, areLocal ? `${shown}, this host like the others` : shown);
}

/** What happens when the address is dialled. */
export type Dialled = 'answers' | 'refuses' | 'silent';

/** Connects once, and says nothing. */
export function dial({ resolved, port }: AddressFacts, timeoutMs: number): Promise<Dialled> {
  return new Promise((settle) => {
    const socket = net.connect({ host: resolved[0] ?? '', port, timeout: timeoutMs });
    const end = (dialled: Dialled) => (): void => {
      socket.destroy();
      settle(dialled);
    };
    socket.once('connect', end('answers'));
    socket.once('timeout', end('silent'));
    socket.once('error', (error: NodeJS.ErrnoException) => end(error.code === 'ECONNREFUSED' ? 'refuses' : 'silent')());
  });
}

/**
 * Whether the port is free for the new member.
 * @param seen On this host, who listens there; elsewhere what came of dialling it. Null: the host has no such list.
 */
export function judgePort({ host, port }: AddressFacts, seen: readonly Listener[] | Dialled | null): DoctorCheck {
  const name = 'port';
  const stop = 'Stop what listens there, or give the new member another port';
  if (seen === null) return notKnown(name, 'this system does not list who listens');
  if (seen === 'answers') return wrong(name, `something answers at ${host}:${port} already`, stop);
  if (seen === 'refuses') return good(name, `${host} is reached, and nothing listens on ${port} yet`);
  if (seen === 'silent')
    return warning(
      name,
      `${host}:${port} cannot be reached from here`,
      'Check that the host is up and that no firewall is between; the other members have to reach it as well',
    );
  const [first] = seen;
  return first === undefined
    ? good(name, `${port} is free on this host`)
    : wrong(
        name,
        `${port} is taken by ${first.command ?? 'another process'}${first.pid === null ? '' : ` (pid ${first.pid})`}`,
        stop,
      );
}
