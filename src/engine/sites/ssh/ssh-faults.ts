// Turns the messages of OpenSSH and sudo into typed faults.
import { printable } from '../../model/control-characters.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { HostError, type HostFault } from '../host.ts';
import type { Unfinished } from '../script.ts';
import { passwordExpired } from '../sudo-password.ts';
import type { SshRoute } from './ssh-route.ts';
import { tunnelWords } from './tunnel-words.ts';

/** A route, and the seconds that connecting by it was given. */
export type TriedRoute = SshRoute & { readonly allowedSeconds: number };

/** What sshd does to a connection while more than `MaxStartups` others are logging in. */
const CLOSED_EARLY = /(?:kex|ssh)_exchange_identification|Connection (?:closed|reset) by/;
const PROXY_FAILED = /open failed|forwarding failed|UNKNOWN port|ssh: connect to host|Could not resolve/;
const NO_GREETING = /_exchange_identification|banner exchange|Connection (?:closed|reset) by \S+ port/;
const NO_LOGIN = /Permission denied \(|Too many authentication|ssh: connect to host|Could not resolve|key verification/;
const LOST_AFTER_LOGIN = /client_loop|closed by remote host\.|Timeout, server|Read from remote host/;

export function hasTimedOut({ words, exitCode }: Unfinished): boolean {
  return exitCode === 255 && /timed out/.test(words);
}

/**
 * Whether sshd has refused a session on the shared connection, and the login that ssh tried instead has failed. Nothing
 * of the call has then reached the host.
 */
export function wasRefusedSession({ reached, words, exitCode }: Unfinished): boolean {
  if (reached !== 'nothing' || exitCode !== 255 || !/session request failed: Session open refused/.test(words))
    return false;
  return (NO_GREETING.test(words) || NO_LOGIN.test(words)) && !LOST_AFTER_LOGIN.test(words);
}

/** @param isBorrowed Whether the connection is one that the operator has opened. */
export function tooFewSessions(name: string, target: string, isLocked: boolean, isBorrowed: boolean): HostError {
  const needs = isLocked ? 'a session beside the one that holds the lock' : 'another session';
  const own = isBorrowed ? `, or open the shared connection without a session: ssh -M -N ${shellQuote(target)}` : '';
  return new HostError(
    name,
    'login',
    `sshd on ${name} does not allow ${needs} (MaxSessions), and a second login is not possible`,
    'A change needs two sessions, and a shell on the shared connection takes a third. ' +
      `Set "MaxSessions 3" or more in its sshd_config, and log in again${own}`,
  );
}

export function wasTurnedAway({ words }: Unfinished): boolean {
  return CLOSED_EARLY.test(words) && !PROXY_FAILED.test(words) && !/Too many authentication/.test(words);
}

/**
 * What sudo, sudo-rs, PAM and sshd say when an expired password stops them. A mere warning, as before a grace login, does
 * not match.
 */
const EXPIRED =
  /password is expired, reset|Password expired, contact|required to change your password|Password change required|Current password:/i;

/** Returns the line that says that the user's password has expired, or null. */
export function findExpiry(words: string): string | null {
  return lastLine(words.split(/[\r\n]+/).find((line) => EXPIRED.test(line)) ?? '') || null;
}

/** Explains why a script did not run, or did not run to its end. */
export function explainFailure(name: string, target: string, end: Unfinished, route: TriedRoute | null): HostError {
  const expiry = end.reached === 'script' || end.exitCode === 255 ? null : findExpiry(end.words);
  if (expiry !== null) return passwordExpired(name, target, expiry);
  const [fault, message, hint, isProxyAtFault = false] =
    end.reached === 'script'
      ? dropped(name)
      : end.reached === 'shell'
        ? sudoFault(name, target, end)
        : connectionFault(name, target, end, route);
  if (end.reached !== 'nothing') return new HostError(name, fault, message, hint);
  const { hostName, port, hasProxy } = route ?? { hostName: name, port: 22, hasProxy: false };
  const waitedSeconds = route !== null && ranOutOfTime(end, route) ? route.allowedSeconds : null;
  const connection = { hostName, port, hasProxy, waitedSeconds, isProxyAtFault };
  return new HostError(name, fault, message, hint, { connection });
}

/** Behind a proxy, any other time-out is that of the proxy. */
function ranOutOfTime(end: Unfinished, { hasProxy }: SshRoute): boolean {
  return hasProxy ? /timed out during banner exchange/.test(end.words) : hasTimedOut(end);
}

type Explanation = readonly [fault: HostFault, message: string, hint: string, isProxyAtFault?: boolean];

function dropped(name: string): Explanation {
  return ['dropped', `the connection to ${name} was lost`, 'Check the network, and run the same command again'];
}

/** Whether `sudo -n` has ended for lack of a password. It runs in the C locale. The words of sudo-rs depend on PAM's settings. */
export function lacksPassword({ reached, words, exitCode }: Unfinished): boolean {
  const lack = /password is required|authentication is required|PAM error: (?:Authentication|Conversation)/;
  return reached === 'shell' && exitCode === 1 && lack.test(words);
}

function sudoFault(name: string, target: string, end: Unfinished): Explanation {
  const { words, exitCode, isLate } = end;
  const check = `Check with: ssh ${shellQuote(target)} sudo -n /bin/sh -c true`;
  const allow = `Log in as root, or allow the user with "<user> ALL=(ALL) ALL" in its sudoers. Check with: ssh -t ${shellQuote(target)} sudo /bin/sh -c true`;
  if (end.mayNotExecute === true)
    return [
      'sudo',
      `sudo on ${name} does not let its shell start programs (noexec)`,
      'Add "Defaults:<user> !noexec" to its sudoers and remove the tag NOEXEC from the rule of the user, or log in as root',
    ];
  if (isLate) return ['sudo', `sudo on ${name} does not answer${quoted(lastLine(words))}`, check];
  if (exitCode === 255 || exitCode === null) return dropped(name);
  if (exitCode === 127)
    return ['sudo', `sudo is not installed on ${name}`, `Install it there, or log in as ${shellQuote(`root@${name}`)}`];
  if (/must have a tty/.test(words))
    return [
      'sudo',
      `sudo on ${name} requires a terminal`,
      `Add "Defaults:<user> !requiretty" to its sudoers, or log in as root. ${check}`,
    ];
  return ['sudo', `sudo on ${name} refuses to run a shell${quoted(lastLine(words))}`, allow];
}

function connectionFault(name: string, target: string, end: Unfinished, route: TriedRoute | null): Explanation {
  const { words, startError } = end;
  const check = `Check with: ssh -o BatchMode=yes ${shellQuote(target)} true`;

  if (startError !== null)
    return [
      'no-ssh',
      `${name} cannot be reached, because the program ${startError.path ?? 'ssh'} ` +
        (startError.code === 'ENOENT' ? 'is not installed' : `cannot be started (${startError.code})`),
      'Install the OpenSSH client, or name another program in RAFT_INSPECTOR_SSH',
    ];
  if (end.isLate) return ['timeout', `the login to ${name} did not finish in time`, check];
  if (end.exitCode !== 255 && end.exitCode !== null)
    return [
      'login',
      `the login to ${name} does not lead to a shell${quoted(lastLine(words))}`,
      `Log in as a user who may run commands, as in user@${name}. ${check}`,
    ];

  const attempt = { name, target, end, route, check };
  if (/Host key verification failed/.test(words)) return hostKeyFault(attempt);
  return loginFault(attempt) ?? networkFault(attempt);
}

/** An ssh that has ended without a connection. */
interface Attempt {
  readonly name: string;
  readonly target: string;
  readonly end: Unfinished;
  readonly route: TriedRoute | null;
  /** The sentence that says how to try it by hand. */
  readonly check: string;
}

function isJumpHost(other: string | undefined, route: SshRoute | null): boolean {
  return other !== undefined && route !== null && route.hasProxy && other !== route.hostName;
}

function hostKeyFault({ name, target, end: { words }, route }: Attempt): Explanation {
  const changed = /Host key for (\S+) has changed/.exec(words)?.[1];
  if (changed !== undefined || /IDENTIFICATION HAS CHANGED|REVOKED/.test(words)) {
    const file = /Offending \S+ key in (.+):\d+/.exec(words)?.[1];
    const forget = ['ssh-keygen', ...(file === undefined ? [] : ['-f', file]), '-R', changed ?? name];
    return [
      'host-key',
      `the host key of ${name}${route?.hasProxy ? ' or of its jump host' : ''} has changed`,
      `If the machine was reinstalled, remove the old key with "${forget.map(shellQuote).join(' ')}", and ` +
        `accept the new one with "ssh ${shellQuote(target)} true". Otherwise another machine answers in its place`,
    ];
  }
  return [
    'host-key',
    `the host key of ${name}${route?.hasProxy ? ' or of its jump host' : ''} is not known`,
    `Compare its fingerprint and accept it with: ssh -o StrictHostKeyChecking=ask ${shellQuote(target)} true`,
  ];
}

function loginFault({ name, end: { words }, route, check }: Attempt): Explanation | null {
  const denied = /Permission denied \(|Too many authentication failures|Permission denied, please/;
  if (denied.test(words)) {
    const at = /@(\S+): Permission denied/.exec(words)?.[1];
    return [
      'login',
      `the login to ${isJumpHost(at, route) ? `the jump host of ${name}` : name} failed${quoted(lastLine(words, denied))}`,
      `Name the right user, as in user@${name}, and load its key with ssh-add; no password is asked for. ${check}`,
    ];
  }
  if (/Unable to negotiate/.test(words))
    return ['login', `the login to ${name} failed${quoted(lastLine(words, /Unable to negotiate/))}`, check];
  const misconfigured = /Bad configuration option|Bad owner or permissions|Can't open user config|line \d+: /;
  // A tunnel that is a shell script names its lines too.
  if (misconfigured.test(words) && !NO_GREETING.test(words))
    return [
      'no-ssh',
      `ssh cannot be used for ${name}${quoted(lastLine(words, misconfigured))}`,
      'Correct the ssh configuration',
    ];
  return null;
}

function saidByTunnel({ end, route }: Attempt): string {
  return route?.hasProxy === true ? tunnelWords(end.words) : '';
}

function tunnelFault(fault: HostFault, attempt: Attempt): Explanation {
  const said = saidByTunnel(attempt);
  const seen = said === '' ? 'its tunnel ended without giving a reason' : `its tunnel said: ${said}`;
  return [
    fault,
    `the connection to ${attempt.name} failed (${seen})`,
    `Check that the machine and its agent are running, and that your login to the tunnel is valid. ${attempt.check}`,
    true,
  ];
}

function silenceFault(attempt: Attempt): Explanation | null {
  const { name, end, route, check } = attempt;
  const slower = 'On a slow network, set RAFT_INSPECTOR_SSH_TIMEOUT to more seconds';
  // Without a proxy, ssh waits for the greeting only after the machine has accepted the connection.
  if (/during banner exchange/.test(end.words) && route?.hasProxy === false)
    return ['timeout', `${name} is up, but its sshd does not answer`, `${check}. ${slower}`];
  const silence = /timed out|No route to host|is unreachable|Host is down/i.exec(end.words)?.[0];
  if (silence === undefined) return null;
  const after = route !== null && ranOutOfTime(end, route) ? ` after ${route.allowedSeconds} s` : '';
  const seen = /timed out/i.test(silence)
    ? `the connection timed out${after}`
    : lastLine(end.words, /route|unreachable|is down/i).replace(/^.*: /, '');
  const said = saidByTunnel(attempt);
  return [
    'unreachable',
    `${name} does not answer (${said === '' ? seen : `${seen}; its tunnel said: ${said}`})`,
    `Check that it is switched on and on the network. ${slower}`,
  ];
}

function networkFault(attempt: Attempt): Explanation {
  const { name, end, route, check } = attempt;
  const { words } = end;
  const failedAt = /(?:connect to host|Could not resolve hostname) (\S+?):? /.exec(words)?.[1];
  if (isJumpHost(failedAt, route) || /administratively prohibited/.test(words))
    return [
      'jump-host',
      `the jump host for ${name} cannot be used${quoted(lastLine(words, /ssh: |prohibited/))}`,
      `Check the jump host in the ssh configuration. ${check}`,
      true,
    ];
  if (/Could not resolve hostname|connect failed: (?:Name or service|Temporary failure|nodename)/.test(words))
    return ['unknown-name', `the name ${name} cannot be resolved`, 'Check its spelling, or give the address instead'];
  // It may be the tunnel's own service that refuses.
  if (/Connection refused/.test(saidByTunnel(attempt)) && !/open failed/.test(words))
    return tunnelFault('refused', attempt);
  if (/Connection refused/.test(words))
    return [
      'refused',
      `${name} is up, but refuses connections to its ssh port`,
      `Start sshd there, or set its Port in the ssh configuration. ${check}`,
    ];
  const silent = silenceFault(attempt);
  if (silent !== null) return silent;
  if (route?.hasProxy === true && NO_GREETING.test(words)) return tunnelFault('dropped', attempt);
  if (wasTurnedAway(end))
    return [
      'refused',
      `${name} is up, but closes ssh connections before the login`,
      `Look at its sshd's log. ${check}`,
    ];
  return ['dropped', `the connection to ${name} failed${quoted(lastLine(words))}`, check];
}

export function lastLine(words: string, pattern = /\S/): string {
  return printable((words.split(/[\r\n]+/).findLast((line) => pattern.test(line)) ?? '').trim()).slice(0, 200);
}

function quoted(line: string): string {
  return line === '' ? '' : ` (${line.replace(/\.$/, '')})`;
}
