import { spawnSync } from 'node:child_process';

/** Commands that ask the other members of a cluster whether they live, at the addresses that the data names. */
const ASKING = /(?:^| )recover[: ](?:apply|bootstrap)(?: |$)/;

/** Ways into a network namespace of one's own, in which there is not even a loopback: as root, and as a user who may make one. */
const WAYS = [['--net'], ['--user', '--map-current-user', '--net']];

let found: readonly string[] | null | undefined;

/** Why nothing can be run without a network here; null when it can. */
export function isolationMissing(): string | null {
  found ??= WAYS.find((way) => spawnSync('unshare', [...way, 'true']).status === 0) ?? null;
  return found === null ? 'a network namespace cannot be made here (unshare --net)' : null;
}

/** Commands that look at the server of this host when no cluster is named: on the machine of a test it is somebody else's. */
const LOOKING = /^(?:member (?:list|wait)|leader show|kv (?:get|watch)|snapshot save|upgrade plan)(?: |$)/;
const NAMED = /(?:^| )(?:--(?:endpoint|lab|profile|help)|-h)(?:[ =]|$)/;

/** Whether these words would speak to members whose addresses are in the data, or to a server that is not the test's. */
export function isAsking(words: readonly string[], env: Readonly<Record<string, string>> = {}): boolean {
  const line = words.join(' ');
  const isNamed = NAMED.test(line) || Object.keys(env).some((name) => /ENDPOINTS$|_ADDR$/.test(name));
  return ASKING.test(line) || (LOOKING.test(line) && !isNamed);
}

/**
 * The program and its words, in a place without a network where they would ask other members: a fixture holds addresses of somebody else's
 * hosts, and no test may send anything there. Tests with members of their own say so with `members: 'own'`.
 */
export function withoutNetwork(
  file: string,
  words: readonly string[],
  { members = 'fixture', always = false }: { members?: 'fixture' | 'own' | undefined; always?: boolean } = {},
): [file: string, words: string[]] {
  if (!always && (members === 'own' || !isAsking(words))) return [file, [...words]];
  const missing = isolationMissing();
  if (missing !== null) throw new Error(`${missing}: skip this test with skipWithout(this, isolationMissing())`);
  return ['unshare', [...(found ?? []), '--', file, ...words]];
}

/** The program in a network of its own, where a loopback is up: for servers that are started on data of a fixture. */
export function inOwnNetwork(file: string, words: readonly string[]): [file: string, words: string[]] {
  const missing = isolationMissing();
  if (missing !== null) throw new Error(`${missing}: skip this test with skipWithout(this, isolationMissing())`);
  const up = 'ip link set lo up && exec "$0" "$@"';
  return ['unshare', [...(found ?? []), '--', 'sh', '-c', up, file, ...words]];
}
