// The silence of a host may only be a slow tunnel or a broken way from this machine. The hosts that answer can tell.
import type { Decision } from '../../../cluster/situation/decision.ts';
import type { RunFacts } from '../../../cluster/situation/facts.ts';
import { UnreachableError } from '../../../errors.ts';
import { isLoopback, isWildcard } from '../../../live/client-listener.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { type Command, command, formatCommand, type ToolCommand, withFlags } from '../../../model/command.ts';
import type { Forecast } from '../../../model/forecast.ts';
import { showList } from '../../../model/measure-words.ts';
import type { OldVoter } from '../../../model/run-report.ts';
import type { SeenHost } from '../../../operations/observe/probes.ts';
import { machineOf } from '../../../sites/containers/container-host.ts';
import { flagsOfTargets } from '../../../sites/containers/transport.ts';
import { type FailedConnection, type Host, HostError, type Reach } from '../../../sites/host.ts';
import { addressOf, hostOf, joinAddress, splitAddress } from '../../../system/route.ts';

/** As long as the old voters get, which are asked at the same time. */
const ASK_MS = 2000;
const LEAST_LONGER_SECONDS = 60;

type SshFailure = HostError & { readonly connection: FailedConnection };

/** Hosts that may hold the newest data cannot be logged in to. */
export class UnseenHostsError extends UnreachableError {
  override readonly next: readonly Command[];
  private readonly others: readonly string[];

  /** @param longerSeconds A time limit that is worth a try, or null if none has run out. */
  constructor(
    seen: readonly string[],
    hint: string,
    named: readonly Host[],
    unseen: readonly HostError[],
    private readonly longerSeconds: number | null,
  ) {
    super(seen.join('; '), hint, { cause: unseen[0], lines: seen });
    this.others = named.filter(({ name }) => !unseen.some(({ host }) => host === name)).map(({ target }) => target);
    this.next = this.waysOn(command('recover run', [], flagsOfTargets(named.map(({ target }) => target))));
  }

  /** The command with more time, and the command without these hosts. */
  waysOn(given: ToolCommand<'recover run'>): Command[] {
    const { longerSeconds, others } = this;
    const longer = { line: `RAFT_INSPECTOR_SSH_TIMEOUT=${longerSeconds} ${formatCommand(given)}` };
    return [...(longerSeconds === null ? [] : [longer]), withFlags(given, flagsOfTargets(others))];
  }
}

/** What one host found at an address. */
interface Sighting {
  readonly from: string;
  readonly address: string;
  /** Null if the host could not be asked. */
  readonly reach: Reach | null;
}

/** Has the hosts that answer try connections to those that do not. Pods and local containers take no part. */
export class Witnesses {
  private readonly machines: readonly Host[];
  private readonly failures: readonly SshFailure[];
  private readonly asked = new Map<string, Promise<Sighting[]>>();

  /** @param peerAddress That of any server. A machine that the data does not name probably uses the same port. */
  constructor(
    answering: readonly Host[],
    failures: readonly HostError[],
    private readonly peerAddress: string | null = null,
  ) {
    this.machines = answering.flatMap((host) => machineOf(host) ?? []);
    this.failures = failures.filter((error): error is SshFailure => error.connection !== undefined);
  }

  /**
   * Says which machines are up, or may be. Each address is tried only once, so an early call saves time.
   * @param voters Those of the old cluster that are on none of the hosts that answer.
   */
  async look(voters: readonly OldVoter[]): Promise<{ up: Map<SshFailure, string>; doubts: string[] }> {
    const all = await Promise.all(
      this.failures.map(async (failure) => {
        const { hostName, port } = failure.connection;
        const [atSsh, atPeer] = await Promise.all([
          this.tryAll([joinAddress(hostName, port)]),
          this.tryAll(this.peerAddressesOf(failure, voters)),
        ]);
        return { failure, ...judge(failure, atSsh, atPeer) };
      }),
    );
    return {
      up: new Map(all.flatMap(({ failure, proof }) => (proof === undefined ? [] : [[failure, proof]]))),
      doubts: all.flatMap(({ doubt }) => doubt ?? []),
    };
  }

  /** The voters at whose peer address a host can connect. */
  async findListening(voters: readonly OldVoter[]): Promise<OldVoter[]> {
    const sightings = await Promise.all(voters.map(({ addresses }) => this.tryAll(addresses.map(addressOf))));
    return voters.filter((_, at) => sightings[at]?.some(({ reach }) => reach === 'open'));
  }

  private peerAddressesOf(failure: SshFailure, all: readonly OldVoter[]): string[] {
    const voters = all.filter(({ addresses }) => addresses.length > 0);
    const own = voters.filter((voter) => isOn(voter, failure));
    if (own.length > 0) return own.flatMap(({ addresses }) => addresses.map(addressOf));
    // A tunnel may know a machine by an id that neither the cluster nor a name service knows. If the operator has left
    // out a host, any of the remaining voters may be that one.
    const remaining = voters.filter((voter) => !this.failures.some((each) => isOn(voter, each)));
    const unmatched = this.failures.filter((each) => !voters.some((voter) => isOn(voter, each)));
    if (remaining.length > 0 && remaining.length <= unmatched.length)
      return remaining.flatMap(({ addresses }) => addresses.map(addressOf));
    const { port } = splitAddress(addressOf(this.peerAddress ?? ''));
    return port === 0 ? [] : [joinAddress(failure.connection.hostName, port)];
  }

  private async tryAll(addresses: readonly string[]): Promise<Sighting[]> {
    // At such an address, a host would find itself.
    const elsewhere = addresses.filter((address) => !isLoopback(hostOf(address)) && !isWildcard(hostOf(address)));
    return (await Promise.all(elsewhere.map((address) => this.tryOnce(address)))).flat();
  }

  private tryOnce(address: string): Promise<Sighting[]> {
    const tryFrom = async (machine: Host): Promise<Sighting> => {
      return { from: machine.name, address, reach: await unlessFailed(machine.reach(address, ASK_MS)) };
    };
    const sightings = this.asked.get(address) ?? Promise.all(this.machines.map(tryFrom));
    this.asked.set(address, sightings);
    return sightings;
  }
}

function isOn({ name, addresses }: OldVoter, { host, connection }: SshFailure): boolean {
  const known = [name ?? '', ...addresses.map(hostOf)].map((each) => each.toLowerCase());
  return [host, connection.hostName].some((each) => known.includes(each.toLowerCase()));
}

/**
 * A firewall that rejects gives the same answer as a machine on which nothing listens. It is the likelier reason if
 * even the port of sshd refuses, unless a tunnel makes that port unnecessary.
 */
function judge(
  { host, connection }: SshFailure,
  atSsh: readonly Sighting[],
  atPeer: readonly Sighting[],
): { proof?: string; doubt?: string } {
  const all = [...atSsh, ...atPeer];
  const accepted = all.find(({ reach }) => reach === 'open');
  if (accepted !== undefined) return { proof: `${accepted.from} can connect to ${accepted.address}` };
  const refusals = all.filter(({ reach }) => reach === 'closed');
  const isBarred = (from: string): boolean => atSsh.some((each) => each.from === from && each.reach === 'closed');
  const answer = refusals.find((each) => atPeer.includes(each) && (connection.hasProxy || !isBarred(each.from)));
  if (answer !== undefined)
    return { proof: `${answer.address} answers a connection from ${answer.from} by refusing it` };
  const check = `Check that ${host} is lost, because it may hold newer writes.`;
  const [refusal] = refusals;
  if (refusal !== undefined)
    return {
      doubt: `A firewall or the machine refuses connections from ${refusal.from} to ${refusal.address}. ${check}`,
    };
  const isUnasked = all.length > 0 && all.every(({ reach }) => reach === null);
  return isUnasked ? { doubt: `No other host could try a connection to ${host}. ${check}` } : {};
}

export function witnessesIn({
  hosts,
  missing,
}: {
  hosts: readonly SeenHost[];
  missing: readonly HostError[];
}): Witnesses {
  const answering = hosts.map(({ server }) => server.host);
  return new Witnesses(answering, missing, hosts[0]?.identity.address);
}

/**
 * Refuses a rebuild that would leave behind the data of a machine that is up. A majority that serves or can be started
 * has every write, and a rebuild that is continued gives up nothing new.
 */
export async function forecastGivingUp(
  witnesses: Witnesses,
  { source, renewsLog, oldVoters }: Pick<Decision, 'source' | 'renewsLog' | 'oldVoters'>,
  named: readonly Host[],
  begun: Pick<NonNullable<RunFacts['rebuild']>, 'stage'> | null,
): Promise<Partial<Forecast>> {
  if (source === null || renewsLog || (begun !== null && begun.stage !== 'verified')) return {};
  const { up, doubts } = await witnesses.look(oldVoters?.voters ?? []);
  if (up.size === 0) return { warnings: doubts };
  const unseen = [...up.keys()];
  const waited = unseen.flatMap(({ connection }) => connection.waitedSeconds ?? []);
  const longer = waited.length === 0 ? null : Math.min(9999, Math.max(LEAST_LONGER_SECONDS, 2 * Math.max(...waited)));
  const seen = [...up].map(([failure, proof]) => `${failure.message}, although ${proof}`);
  const hint =
    `A machine that is up may hold the newest writes. Repair the login to ${namesOf(unseen)}` +
    `${longer === null ? '' : ', or give it more time with RAFT_INSPECTOR_SSH_TIMEOUT'}. ` +
    'To give up that data, name only the other hosts. Nothing was changed';
  return { warnings: doubts, obstacles: [new UnseenHostsError(seen, hint, named, unseen, longer)] };
}

/**
 * A tunnel says the same of a lost machine as of one whose agent has stopped, so the operator has to decide.
 * @param blindSpots At least one failure that does not show a lost host.
 * @returns The error to throw.
 */
export async function explainBlindSpots(
  blindSpots: readonly unknown[],
  named: readonly Host[],
  answering: readonly Host[],
): Promise<unknown> {
  const unseen = blindSpots.filter(isOfProxy);
  if (unseen.length < blindSpots.length) return blindSpots.find((error) => !isOfProxy(error));
  const [first] = unseen as [SshFailure];
  if (answering.length === 0) return first;
  const { up } = await new Witnesses(answering, unseen).look([]);
  const seen = unseen.map((each) => (up.has(each) ? `${each.message}, although ${up.get(each)}` : each.message));
  const choice =
    up.size > 0
      ? 'A machine that is up may hold the newest writes. To give up that data, name only the other hosts'
      : `If ${namesOf(unseen)} ${unseen.length === 1 ? 'is' : 'are'} lost, name only the other hosts`;
  return new UnseenHostsError(seen, `${choice}. Otherwise repair the way there. ${first.hint}`, named, unseen, null);
}

function isOfProxy(error: unknown): error is SshFailure {
  return error instanceof HostError && error.connection?.isProxyAtFault === true;
}

function namesOf(failures: readonly HostError[]): string {
  return showList(failures.map(({ host }) => host));
}

/** Says why each of these hosts counts as lost. */
export function describeSilence(missing: readonly HostError[]): string[] {
  if (missing.length === 0) return [];
  const hasWaited = missing.some(({ connection }) => connection?.waitedSeconds != null);
  const advice = hasWaited ? ' If a host is only slow, set RAFT_INSPECTOR_SSH_TIMEOUT to more seconds.' : '';
  return [`No connection was possible: ${missing.map(({ message }) => message).join('; ')}.${advice}`];
}
