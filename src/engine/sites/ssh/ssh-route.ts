/** What the operator's ssh configuration says about a host. */
export interface SshRoute {
  readonly hostName: string;
  readonly port: number;
  readonly hasProxy: boolean;
  /** The socket of a connection that the operator may have opened. */
  readonly controlPath: string | null;
  readonly connectSeconds: number | null;
}

/** Enough for a tunnel that has to ask a cloud API first. Where a dead host is silent, this adds to the outage. */
const PROXY_SECONDS = 15;

/** Reads the output of `ssh -G`. Returns null if a replacement for ssh has printed something else. */
export function parseRoute(settings: string): SshRoute | null {
  const valueOf = (key: string): string | null => new RegExp(`^${key} (?!none$)(.+)$`, 'm').exec(settings)?.[1] ?? null;
  const hostName = valueOf('hostname');
  if (hostName === null) return null;
  return {
    hostName,
    port: Number(valueOf('port') ?? 22),
    hasProxy: (valueOf('proxyjump') ?? valueOf('proxycommand')) !== null,
    controlPath: valueOf('controlpath'),
    connectSeconds: Number(valueOf('connecttimeout')) || null,
  };
}

/** How long connecting may take by this route. Zero if nothing suggests that it is slow. */
export function patientSeconds(route: SshRoute | null): number {
  return route?.connectSeconds ?? (route?.hasProxy === true ? PROXY_SECONDS : 0);
}

/**
 * The arguments for using the operator's shared connection. After a refused session, ssh would try a login, which
 * cannot succeed here and may count against the operator. It is therefore given a proxy that fails.
 */
export function borrowingArgs(controlPath: string): string[] {
  // A path that ssh has not expanded may depend on the proxy.
  const withoutLogin = controlPath.includes('%') ? [] : ['-S', controlPath, '-o', 'ProxyCommand=false'];
  return ['-o', 'ControlMaster=no', ...withoutLogin];
}
