// Recognises the hosts of an earlier command, whatever they are called now.
import type { KnownHost } from '../model/change-record.ts';

/** Clones of one image may have the same system, and never the same link. */
function isSameMachine({ machine: before }: KnownHost, { machine: now }: KnownHost): boolean {
  return before !== null && before.system === now?.system && before.links.some((link) => now.links.includes(link));
}

/**
 * Maps the earlier names to the present ones, where those differ. A host that fits two others is not recognised. An
 * earlier name that another of the earlier hosts has now is mapped to one that no host has.
 */
export function findRenamedHosts(before: readonly KnownHost[], now: readonly KnownHost[]): Map<string, string> {
  const pairs = before.flatMap((old) =>
    now.filter((each) => isSameMachine(old, each)).map(({ name }) => [old.name, name] as const),
  );
  const sure = pairs.filter(([from, to]) => pairs.every(([a, b]) => (a === from) === (b === to)));
  const displaced = before
    .filter(({ name }) => sure.some(([, to]) => to === name) && !sure.some(([from]) => from === name))
    .map(({ name }) => [name, `the former ${name}`] as const);
  return new Map([...sure.filter(([from, to]) => from !== to), ...displaced]);
}
