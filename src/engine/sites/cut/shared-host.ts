// Decides whether a drill would hurt other programs of a host.
import net from 'node:net';
import { RefusedError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import { counted, showList } from '../../model/measure-words.ts';
import type { CutRequest } from './cut.ts';
import { type CutSurvey, spellAddress } from './host-survey.ts';

const familyOf = (address: string): 'ipv4' | 'ipv6' => (net.isIPv4(address) ? 'ipv4' : 'ipv6');

/** Returns a test for whether an IP address is among these addresses and networks. */
export function matchNetworks(networks: readonly string[]): (address: string) => boolean {
  const list = new net.BlockList();
  for (const network of networks) {
    const [address = '', bits = net.isIPv4(address) ? '32' : '128'] = network.split('/');
    list.addSubnet(address, Number(bits), familyOf(address));
  }
  return (address) => list.check(address, familyOf(address));
}

export function refuseSharedHost(survey: CutSurvey, request: CutRequest): RefusedError[] {
  const { host, neighbours } = survey;
  // Nothing may keep an unfinished drill from being cleaned up. The host is judged again after that.
  if (neighbours.hasRemains) return [];
  if (neighbours.strays.length > 0)
    return [
      new RefusedError(
        'target-in-use',
        `an earlier run of the server on ${host} has left processes in its unit (${neighbours.strays.slice(0, 5).join(', ')}), which the clean-up would end`,
        'Nothing was changed. End them, or name another spare',
      ),
    ];
  const harm = request.overrides?.includes('host-shared') === true ? null : findHarm(survey);
  if (harm === null) return [];
  const hint = `Nothing was changed. ${harm.remedy}. If you know that production is not affected, add --override host-shared`;
  return [new RefusedError('host-shared', harm.reason, hint)];
}

function findHarm(survey: CutSurvey): { reason: string; remedy: string } | null {
  const { host, program } = survey;
  const { account, sockets, containers, isTracked } = survey.neighbours;
  if (isTracked)
    return {
      reason: `keepalived on ${host} follows scripts or processes, so a healthy copy could make it claim an address of production`,
      remedy: 'Stop keepalived there for the drill, or name another spare',
    };
  if (program === null) return null;
  if (typeof account !== 'string') {
    const doors = (sockets ?? []).filter(({ uid, isDoor }) => isDoor && uid === survey.loginUid);
    if (doors.length === 0) return null;
    return {
      reason: `clients of production could reach the copy on ${host} through ${printable(showList([...new Set(doors.map((each) => each.program))]))}, because the cut lets the user of your login through`,
      remedy: 'Log in as a user who runs no servers there',
    };
  }
  const whole = `the cut cannot be limited to the server on ${host}, because ${printable(account)}`;
  if (sockets === null)
    return { reason: `${whole}. Without ss, it is unknown what else it would hurt`, remedy: 'Install iproute2 there' };
  const isAllowed = matchNetworks([...Object.values(survey.allowed).flat(), ...survey.own, ...survey.resolvers]);
  const hurt = sockets.filter(({ peer }) => peer === null || !spellAddress(peer).some(isAllowed));
  const names = [
    ...new Set(hurt.map((each) => printable(each.program))),
    ...(containers > 0 ? [counted(containers, 'container')] : []),
  ];
  if (names.length === 0) return null;
  return {
    reason: `${whole}. It would also take ${showList(names)} off the network`,
    remedy: 'Name a spare that runs nothing else, or let a systemd unit run the server under a user of its own',
  };
}
