import fs from 'node:fs';
import path from 'node:path';
import { isNotData } from '../../../system/not-data.ts';
import { ownerName } from '../../../system/permission.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { type DoctorCheck, good, notKnown, unread, warning, wrong, type FixCommand, shellFix } from '../check.ts';

/** Whose the files of a data directory are, and what their owner may do. */
export interface OwnershipFacts {
  readonly directory: string;
  readonly mode: number;
  readonly owner: number;
  /** Files and directories below it that belong to others than `expected`: how many, and one of them. */
  readonly foreign: { readonly count: number; readonly example: string; readonly owner: number } | null;
  /** Those that their own owner may not read and write. */
  readonly locked: { readonly count: number; readonly example: string } | null;
  /** Directories that this user may not enter. */
  readonly hidden: number;
}

/** Whom the files should belong to, and why. */
export interface ExpectedOwner {
  readonly uid: number;
  readonly why: 'runs' | 'unit' | 'directory';
}

/** A directory of one member holds far fewer. */
const MAX_ENTRIES = 20_000;

/** Looks at every name below `directory`, and opens none. Null where it cannot be looked at. */
export function ownershipOf(directory: string, expected: ExpectedOwner | null): OwnershipFacts | null {
  const top = statOf(directory);
  if (top === null) return null;
  const uid = expected?.uid ?? top.uid;
  const foreign: { file: string; owner: number }[] = top.uid === uid ? [] : [{ file: directory, owner: top.uid }];
  const locked: string[] = [];
  let hidden = 0;
  const open = [directory];
  for (let seen = 0; open.length > 0 && seen < MAX_ENTRIES;) {
    const at = open.pop() ?? '';
    const names = namesIn(at);
    if (names === null) hidden += 1;
    for (const name of names ?? []) {
      const file = path.join(at, name);
      const stat = isNotData(name) ? null : statOf(file);
      if (stat === null || stat.isSymbolicLink()) continue;
      seen += 1;
      if (stat.uid !== uid) foreign.push({ file, owner: stat.uid });
      const needed = stat.isDirectory() ? 0o700 : 0o600;
      if ((stat.mode & needed) !== needed) locked.push(file);
      if (stat.isDirectory()) open.push(file);
    }
  }
  const [first] = foreign;
  return {
    directory,
    mode: top.mode & 0o7777,
    owner: top.uid,
    foreign: first === undefined ? null : { count: foreign.length, example: first.file, owner: first.owner },
    locked: locked[0] === undefined ? null : { count: locked.length, example: locked[0] },
    hidden,
  };
}

/**
 * @param isEtcd It alone looks at the mode of its directory. @see CHANGELOG-3.4.md of etcd: 3.4.10 ends on another mode,
 * 3.4.13 and newer write a warning.
 * @param account A user of this host that servers of this kind usually run as; null where there is none.
 */
export function judgeOwnership(
  facts: OwnershipFacts | null,
  { expected, isEtcd, account }: { expected: ExpectedOwner | null; isEtcd: boolean; account: string | null },
): DoctorCheck[] {
  if (facts === null) return [unread('owner', 'the directory cannot be looked at'), notKnown('mode', 'see owner')];
  return [judgeOwner(facts, expected, account), judgeMode(facts, isEtcd)];
}

function judgeOwner(facts: OwnershipFacts, expected: ExpectedOwner | null, account: string | null): DoctorCheck {
  const name = 'owner';
  const { directory, foreign, hidden, owner } = facts;
  const user = ownerName(expected?.uid ?? owner);
  const chown = (to: string): FixCommand => shellFix(`chown -R ${to}: ${shellQuote(directory)}`);
  if (foreign !== null) {
    const shown = foreign.example === directory ? 'the directory' : path.relative(directory, foreign.example);
    const more = foreign.count > 1 ? ` and ${foreign.count - 1} more belong` : ' belongs';
    const whose = {
      runs: `the server runs as ${user}`,
      unit: `the unit runs the server as ${user}`,
      directory: `the directory to ${user}`,
    }[expected?.why ?? 'directory'];
    return wrong(name, `${shown}${more} to ${ownerName(foreign.owner)}, ${whose}`, chown(user));
  }
  if (hidden > 0) return unread(name, 'this user may not look into all of it; run it as root');
  if (expected === null && owner === 0 && account !== null)
    return warning(
      name,
      `all belongs to root, and there is a user ${account}: running as that, the server cannot open it`,
      `If it runs as ${account}: ${chown(account).line}`,
    );
  return good(name, `all belongs to ${user}`);
}

function judgeMode({ mode, locked, directory, hidden }: OwnershipFacts, isEtcd: boolean): DoctorCheck {
  const name = 'mode';
  const shown = mode.toString(8).padStart(4, '0');
  const place = shellQuote(directory);
  if (locked !== null)
    return wrong(
      name,
      `${path.relative(directory, locked.example)}${locked.count > 1 ? ` and ${locked.count - 1} more` : ''}: ` +
        'its owner may not read and write it',
      shellFix(`chmod -R u+rwX ${place}`),
    );
  if ((mode & 0o700) !== 0o700)
    return wrong(name, `${shown}: its owner may not use it`, shellFix(`chmod 700 ${place}`));
  if (isEtcd && mode !== 0o700)
    return warning(
      name,
      `${shown}, not 0700: etcd 3.4.10 to 3.4.12 does not start on it`,
      shellFix(`chmod 700 ${place}`),
    );
  return hidden > 0 ? unread(name, 'this user may not look into all of it; run it as root') : good(name, shown);
}

function statOf(file: string): fs.Stats | null {
  try {
    return fs.lstatSync(file);
  } catch {
    return null;
  }
}

function namesIn(directory: string): string[] | null {
  try {
    return fs.readdirSync(directory);
  } catch {
    return null;
  }
}
