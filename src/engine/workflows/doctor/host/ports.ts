import net from 'node:net';
import { first } from '../../../places/from/settings.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../check.ts';
import type { Listener } from './listeners.ts';
import type { ServerKind } from './timing.ts';

/** Where a member listens. */
export interface MemberPort {
  /** An address or a name; `*` for every address. */
  readonly host: string;
  readonly port: number;
}

const USUAL_PORTS: Readonly<Partial<Record<ServerKind, readonly number[]>>> = {
  etcd: [2379, 2380],
  consul: [8300, 8301, 8500],
  nomad: [4646, 4647, 4648],
  vault: [8200, 8201],
};

/** What the member was told, else what its kind listens on by default; empty where neither is known. */
export function memberPorts(
  kind: ServerKind | null,
  settings: ReadonlyMap<string, string>,
): { readonly ports: readonly MemberPort[]; readonly areAssumed: boolean } {
  const told = [
    first(settings, 'listen-client-urls', 'advertise-client-urls'),
    first(settings, 'listen-peer-urls', 'initial-advertise-peer-urls'),
    first(settings, 'listen'),
  ].flatMap((text) => (text ?? '').split(',').flatMap(portIn));
  if (told.length > 0) return { ports: told, areAssumed: false };
  const usual = kind === null ? [] : (USUAL_PORTS[kind] ?? []);
  return { ports: usual.map((port) => ({ host: '*', port })), areAssumed: true };
}

/** `https://10.0.0.11:2380` or `10.0.0.11:7001`; nothing for a socket file. */
function portIn(text: string): MemberPort[] {
  const [, host = '', port = ''] = /^(?:https?:\/\/)?(\[[^\]]*\]|[^/:]*):(\d+)\/?$/.exec(text.trim()) ?? [];
  const plain = host.replace(/^\[(.*)\]$/, '$1');
  return port === '' ? [] : [{ host: /^(?:|0\.0\.0\.0|::)$/.test(plain) ? '*' : plain, port: Number(port) }];
}

/** @param pid The member's server where it runs. */
export function judgePorts(
  { ports, areAssumed }: ReturnType<typeof memberPorts>,
  listeners: readonly Listener[] | null,
  pid: number | null,
): DoctorCheck {
  const name = 'ports';
  if (ports.length === 0) return notKnown(name, 'name its configuration with --from');
  if (listeners === null) return notKnown(name, 'this system does not list who listens');
  const held = ports.map((wanted) => ({
    wanted,
    by: listeners.filter((listener) => listener.port === wanted.port && overlaps(listener.address, wanted.host)),
  }));
  const stranger = held.flatMap(({ by }) => by).find((listener) => listener.pid !== null && listener.pid !== pid);
  const open = held.flatMap(({ by }) => by);
  const taken = stranger ?? (pid === null ? open[0] : undefined);
  const list = [...new Set(ports.map(({ port }) => port))].join(', ');
  if (taken !== undefined) {
    const whose =
      taken.pid === null ? 'a process of another user' : `${taken.command ?? 'a process'} (pid ${taken.pid})`;
    const detail = `${taken.port} is taken by ${whose}`;
    return areAssumed
      ? warning(name, `${detail}, if the member has the usual ports`, 'Name its configuration with --from to be sure')
      : wrong(name, detail, 'Stop that process, or give the member another port');
  }
  if (pid === null) return good(name, `${list} free`);
  const silent = held.filter(({ by }) => by.length === 0).map(({ wanted }) => wanted.port);
  if (silent.length === 0) return good(name, `the server listens on ${list}`);
  return areAssumed
    ? notKnown(name, 'name its configuration with --from')
    : warning(name, `the server runs and does not listen on ${silent.join(', ')}`, 'See why in its log');
}

/** Whether both cannot listen on one port; a name may stand for any address. */
export function overlaps(address: string, host: string): boolean {
  return address === '*' || host === '*' || net.isIP(host) === 0 || address === host;
}
