// The list of servers in a profile, and what a change of the members makes of it.
import type { Profile } from './profile.ts';

type Named = Pick<Profile, 'host' | 'container' | 'statefulset'>;

/** The key that lists the servers. With `host`, a `container` is the one on each host. */
export function placeKey(place: Named): keyof Named | undefined {
  return (['statefulset', 'host', 'container'] as const).find((key) => place[key] !== undefined);
}

export function listNames(value: string | readonly string[] | undefined): string[] {
  return [value ?? []]
    .flat()
    .flatMap((word) => word.split(',').map((part) => part.trim()))
    .filter((part) => part !== '');
}

/** A host without its user. */
export function nameOfTarget(target: string): string {
  return target.replace(/^.*@/, '');
}

/** Adds a host to those of a profile. It gets their user, if they all have the same one. */
export function withHost(targets: readonly string[], added: string): string[] {
  if (targets.some((target) => nameOfTarget(target) === nameOfTarget(added))) return [...targets];
  const [user = '', other] = new Set(targets.map((target) => /^.*@/.exec(target)?.[0] ?? ''));
  return [...targets, added.includes('@') || other !== undefined ? added : `${user}${added}`];
}

/** The line of YAML for the list, or null if the profile has these servers already. */
export function describeList(key: string, before: readonly string[], after: readonly string[]): string | null {
  if (after.length === 0 || (after.length === before.length && after.every((each) => before.includes(each))))
    return null;
  const words = after.map((word) => (/^\w(?:[\w.@:/-]*\w)?$/.test(word) ? word : JSON.stringify(word)));
  return `${key}: [${words.join(', ')}]`;
}

/**
 * The endpoints after a change of the members, or null if their addresses do not show them. They do if each endpoint is
 * on the machine of another member, and a new one would have the scheme and the port of all others.
 * @param machines The host parts of the peer addresses.
 */
export function changeEndpoints(
  endpoints: readonly string[],
  machines: {
    readonly staying: readonly string[];
    readonly leaving?: string | undefined;
    readonly joining?: string | undefined;
  },
): string[] | null {
  const { staying, leaving, joining } = machines;
  const parts = endpoints.map((endpoint) => /^(\w+:\/\/)?\[?([^[\]/]*?)\]?(:\d+)?\/?$/.exec(endpoint) ?? []);
  const before = [...staying, ...(leaving === undefined ? [] : [leaving])];
  if (new Set(before).size < before.length || parts.some(([, , host = '']) => !before.includes(host))) return null;
  const kept = endpoints.filter((_, at) => parts[at]?.[2] !== leaving || leaving === joining);
  if (joining === undefined || joining === leaving) return kept;
  const [form = '', other] = new Set(parts.map(([, scheme = '', , port = '']) => `${scheme} ${port}`));
  if (other !== undefined || staying.includes(joining)) return null;
  return [...kept, form.replace(' ', () => (joining.includes(':') ? `[${joining}]` : joining))];
}
