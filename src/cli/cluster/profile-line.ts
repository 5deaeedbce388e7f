// No command rewrites a profile. One that changes where the members are prints the line that the profile needs.
import type { ProfileLine } from '../../engine/model/profile-line.ts';
import type { MembershipPlan } from '../../engine/operations/members/plan.ts';
import { parseHost } from '../../engine/system/route.ts';
import {
  changeEndpoints,
  describeList,
  listNames,
  nameOfTarget,
  placeKey,
  withHost,
} from '../../engine/workflows/profiles/places.ts';
import { configFile, type Profile } from '../../engine/workflows/profiles/profile.ts';
import { isMeant } from '../../engine/workflows/profiles/supply.ts';
import { escapeControl } from '../frame/escape.ts';
import { hang } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';
import { type LiveFlagValues, profileName, profileOf } from './live-flags.ts';

/** The profile that describes the cluster of a command, with its list of servers. */
export class ListedServers {
  private constructor(
    private readonly name: string,
    private readonly key: 'host' | 'container' | 'endpoint',
    private readonly profile: Profile,
    private readonly flags: LiveFlagValues,
  ) {}

  /** Null without a profile, and for a StatefulSet, which is named as a whole. */
  static async of(flags: LiveFlagValues): Promise<ListedServers | null> {
    const name = profileName(flags, process.env);
    const profile = isMeant({ flags }) ? await profileOf(flags, process.env) : null;
    const key = profile && (placeKey(profile) ?? 'endpoint');
    if (name === null || profile === null || key === null || key === 'statefulset') return null;
    return new ListedServers(name, key, profile, flags);
  }

  private get listed(): string[] {
    return listNames(this.profile[this.key]);
  }

  private get typed(): string[] {
    return listNames(this.flags[this.key]);
  }

  /** The one host that the flags name, if the profile lacks it. It cannot be a cluster and its new member too. */
  get addedHost(): string | undefined {
    const [only, other] = this.typed;
    const isNew = only !== undefined && withHost(this.listed, only).length > this.listed.length;
    return isNew && other === undefined && this.key !== 'endpoint' ? only : undefined;
  }

  /** The flags that name the hosts of the profile and this one, or null if the flags name other servers. */
  flagsWith(added: string): LiveFlagValues | null {
    const { key, flags, profile } = this;
    if (key === 'endpoint' || flags.endpoint !== undefined) return null;
    if (placeKey(flags) !== undefined && added !== this.addedHost) return null;
    const hosts = withHost(this.listed, added);
    if (hosts.length === this.listed.length) return null;
    return {
      ...flags,
      container: flags.container ?? profile.container,
      from: flags.from ?? profile.from,
      [key]: hosts,
    };
  }

  /** @param hosts The names of the hosts on which members have joined and left, where the command knows them. */
  afterChange(
    { members }: Pick<MembershipPlan, 'members'>,
    hosts: { readonly joined: string | undefined; readonly left: string | undefined },
  ): ProfileLine | null {
    const [joining, leaving] = ['+', '-'].map((wanted) => members.find(({ sign }) => sign === wanted));
    const machineOf = (member: typeof joining) => member && parseHost(member.addresses[0] ?? '');
    if (this.key === 'endpoint') {
      const staying = members.flatMap((member) =>
        member === joining || member === leaving ? [] : (machineOf(member) ?? []),
      );
      const machines = { staying, joining: machineOf(joining), leaving: machineOf(leaving) };
      return this.lineFor(changeEndpoints(this.listed, machines) ?? []);
    }
    const known = this.typed.reduce(withHost, this.listed);
    const words = hosts.left === undefined ? [leaving?.name, machineOf(leaving)] : [hosts.left];
    const gone = known.find((target) => words.includes(nameOfTarget(target)));
    // A line that is only a guess would be pasted all the same.
    if ((joining !== undefined && hosts.joined === undefined) || (leaving !== undefined && gone === undefined))
      return null;
    const rest = known.filter((target) => target !== gone || nameOfTarget(target) === hosts.joined);
    return this.lineFor(hosts.joined === undefined ? rest : withHost(rest, hosts.joined));
  }

  /** @param hosts The names of the hosts of all members. */
  afterRecovery(hosts: readonly string[]): ProfileLine | null {
    const named = this.typed.length > 0 ? this.typed : this.listed;
    const members = named.filter((target) => hosts.includes(nameOfTarget(target)));
    return members.length === hosts.length ? this.lineFor(members) : null;
  }

  private lineFor(servers: readonly string[]): ProfileLine | null {
    const line = describeList(this.key, this.listed, servers);
    return line === null ? null : { name: this.name, file: configFile(process.env), line };
  }
}

export function* profileLines({ name, file, line }: ProfileLine, style: Style): Lines {
  const text = `Put this line into the profile ${name} in ${file}, and into its copies, such as the shipper's:`;
  yield* hang(style, '  ', escapeControl(text));
  yield `    ${escapeControl(line)}`;
}
