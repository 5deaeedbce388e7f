// Finds out whether firewall rules can tell a server from the rest of its host, and what else would feel a cut there.
import { splitAddress } from '../../system/route.ts';
import { shellScript } from '../../system/shell-script.ts';
import { valuesIn } from '../kept-rules/kept-rules.ts';
import type { HostServer } from '../servers/find-server.ts';
import { runTask } from '../task.ts';

/** The user of a server. */
export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

/** A socket of another program than the server. */
export interface ForeignSocket {
  readonly program: string;
  readonly uid: number;
  /** Null if it waits for others. */
  readonly peer: string | null;
  /** Whether other machines can open a TCP connection to it. */
  readonly isDoor: boolean;
}

export interface Neighbours {
  /** The server's user if rules can go by that, or else why they cannot, as a clause. */
  readonly account: Account | string;
  /** Those that do not stay on loopback. Null if the host cannot list them. */
  readonly sockets: readonly ForeignSocket[] | null;
  /** How many containers with a network of their own it has besides the server's. */
  readonly containers: number;
  /** Whether keepalived runs, and decides by scripts or processes which host holds an address. */
  readonly isTracked: boolean;
  /** The processes that an earlier run of the server has left in its unit. */
  readonly strays: readonly string[];
  /** Whether an earlier drill has left a cut, and possibly its copy. */
  readonly hasRemains: boolean;
}

/** What the server is known to be, apart from the answer of its host. */
export interface KnownServer {
  readonly kind: HostServer['service']['kind'];
  /** Whether its program runs on the host itself, and not in a container. */
  readonly isPlain: boolean;
  readonly usesUnixSockets: boolean;
  readonly ports: readonly number[];
  /** Its processes, or null if those are not known. */
  readonly pids: readonly number[] | null;
  readonly loginUid: number | null;
}

const NOBODY = 65_534;
const SWITCHES_USER = /[ /](?:sudo|doas|su|pkexec|systemd-run) /;
/** systemd listens here for sshd and rpcbind. At another port, it may start a proxy. */
const USUAL_SOCKETS = [22, 111];
/** Their traffic passes every cut, or is that of the server's own container. The kernel keeps 15 characters of a name. */
const UNHURT =
  /^(?:sshd.*|systemd(?:-network|-resolve|-timesyn)?|NetworkManager|dhclient|dhcpcd|udhcpc|chronyd|ntpd|docker-proxy|conmon)$/;

export function readNeighbours({ host, service }: HostServer): Promise<string> {
  const unit = service.kind === 'systemd' ? service.title : '';
  const script = shellScript('sites/cut/shell/neighbours.sh');
  return runTask(host, 'look at the other programs', script, [unit], { maxBytes: 16 * 1024 ** 2 });
}

function parseSocket(line: string) {
  const [, local = '', peer = '', users = ''] = /^\S+\s+\S+\s+\d+\s+\d+\s+(\S+)\s+(\S+)\s+users:(.*)/.exec(line) ?? [];
  const { host, port } = splitAddress(local.replace(/%[^:\]]+/, ''));
  return [...users.matchAll(/\("([^"]*)",pid=(\d+)/g)].map(([, program = '', pid]) => ({
    program,
    pid: Number(pid),
    uid: Number(/ uid:(\d+)/.exec(users)?.[1] ?? 0),
    isListening: /^tcp\s+LISTEN/.test(line),
    port,
    isOnLoopback: /^(?:(?:::ffff:)?127\.|::1$)/.test(host),
    peer: peer.endsWith(':*') ? null : splitAddress(peer.replace(/%[^:\]]+/, '')).host,
  }));
}

export function parseNeighbours(output: string, server: KnownServer): Neighbours {
  const values = (key: string): string[] => valuesIn(output, key);
  const all = values('socket').flatMap(parseSocket);
  const isAtOwnPort = ({ peer, port }: (typeof all)[number]): boolean => peer === null && server.ports.includes(port);
  const parents = new Map(values('child').map((pair) => pair.split(' ') as [string, string]));
  const own = new Set([
    ...[...parents.keys(), ...values('inside')].map(Number),
    ...(server.pids ?? all.filter(isAtOwnPort).map(({ pid }) => pid)),
  ]);
  const started = [...values('MainPID'), ...values('ControlPID')];
  const isStray = (pid: string): boolean => !started.includes(pid) && !parents.has(parents.get(pid) ?? pid);
  const foreign = all.filter(({ pid }) => !own.has(pid));
  const owned = new Set(values('owned').map(Number));
  const sharer = foreign.find((each) => owned.has(each.pid) || (isAtOwnPort(each) && each.pid !== 1));
  const isHurt = ({ program, peer, port, isOnLoopback, isListening }: (typeof all)[number]): boolean =>
    !isOnLoopback &&
    (!UNHURT.test(program) || (program === 'systemd' && isListening && !USUAL_SOCKETS.includes(port))) &&
    !(program === 'kubelet' && server.kind === 'static-pod' && peer === null);
  const sockets = foreign
    .filter(isHurt)
    .map(({ program, uid, peer, isListening }) => ({ program, uid, peer, isDoor: isListening }));
  const hasOwnContainer = !server.isPlain && server.kind !== 'static-pod' && server.pids === null;
  return {
    account: findAccount(values, server, sharer?.program),
    sockets: values('has').includes('ss') ? sockets : null,
    containers: Math.max(0, values('container').length - Number(hasOwnContainer)),
    isTracked: values('tracks').length > 0 && all.some(({ program }) => program === 'keepalived'),
    strays: values('inside').filter((pid) => parents.has(pid) && isStray(pid)),
    hasRemains: values('remains').length > 0,
  };
}

function findAccount(
  values: (key: string) => string[],
  server: KnownServer,
  sharer: string | undefined,
): Account | string {
  const [uid = 0, gid = 0] = (values('account')[0] ?? '0 0').split(' ').map(Number);
  const [name = ''] = values('User');
  const isOn = (key: string): boolean => values(key).some((value) => !['', 'no'].includes(value));
  const missing = ['ss', 'setpriv'].find((program) => !values('has').includes(program));
  const mayChangeUser = isOn('wrapper') || values('start').some((line) => SWITCHES_USER.test(line));
  const reasons: [boolean, string][] = [
    [server.kind !== 'systemd' || !server.isPlain, 'no systemd unit starts it directly'],
    [isOn('NeedDaemonReload'), 'its unit has been changed, and needs systemctl daemon-reload'],
    [isOn('DynamicUser'), 'its unit has no fixed user'],
    [uid === 0 || isOn('privileged'), 'it runs as root'],
    [mayChangeUser && !isOn('NoNewPrivileges'), 'its unit starts it through a program that could change its user'],
    [isOn('PrivateNetwork') || isOn('NetworkNamespacePath'), 'it has a network namespace of its own'],
    [[NOBODY, server.loginUid ?? uid].includes(uid), `its user ${name} is not its own`],
    [sharer !== undefined, `it shares its user or a port with ${sharer}`],
    [server.usesUnixSockets, 'its settings name a Unix socket, behind which another program may forward'],
    [server.ports.length === 0, 'its ports are not known'],
    [missing !== undefined, `the host has no ${missing}`],
  ];
  return reasons.find(([holds]) => holds)?.[1] ?? { name, uid, gid };
}

/** Whether the unit still names this user, and these processes of its server run under it. */
export function runsAs(output: string, { uid }: Account, pids: readonly number[]): boolean {
  const [owned, inside] = [valuesIn(output, 'owned'), valuesIn(output, 'inside')];
  const isSame = valuesIn(output, 'account')[0]?.startsWith(`${uid} `) === true;
  return isSame && pids.map(String).every((pid) => owned.includes(pid) || !inside.includes(pid));
}
