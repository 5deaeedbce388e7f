// Works out users and roles from the requests in the log.
//
// The log also holds the requests that etcd has denied, and a hole may hide the deletion of a user. So a right is given
// only at the request of a known administrator, and is taken away whenever a request may have done so.
//
// etcd counts the changes in a revision, which begins at 1 and which every request of a user carries. If the replay
// arrives at the same revision, the entries that it has not seen have changed nothing.
import { makeBcrypt } from '../../../formats/bcrypt.ts';
import { ProtobufError } from '../../../formats/protobuf.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import { isV2 } from '../disk/member-writes.ts';
import { decodeUser, encodeUser } from '../users.ts';
import {
  type AccountChange,
  type AccountRequest,
  decodeAccountRequest,
  decodeRole,
  encodeRole,
  type Password,
  type Permission,
} from './account-requests.ts';
import { type IntactLog, readWithHoles } from './log-facts.ts';

const ROOT = 'root';
/** Far more than any cluster has. Further users and roles are left out. */
const MAX_ACCOUNTS = 100_000;

export interface Accounts {
  /** The rows of these buckets, by their key as latin1 text. */
  readonly authUsers: Map<string, Buffer>;
  readonly authRoles: Map<string, Buffer>;
  /** Null if that is not known. */
  readonly isEnabled: boolean | null;
  readonly revision: number;
  /** Whether there are no other users and roles. */
  readonly isComplete: boolean;
}

/**
 * The users and roles whose creation the log holds, as they were after entry `applied`.
 * @param revision The revision of the users that the db has recorded, or null if it is lost.
 */
export function findAccounts(log: IntactLog, applied: LogIndex, revision: number | null): Accounts {
  const none = { authUsers: new Map(), authRoles: new Map(), isEnabled: false, revision: 1, isComplete: true };
  const replay = new AccountReplay(none, 'drop');
  // The entries before the log may have added users too.
  replay.isConfirmed = false;
  replay.read(log, applied);
  if (revision !== null) replay.compareRevision(revision);
  return replay.finish();
}

/** Applies a log to the accounts of a db. They are kept even if a hole may have changed them. */
export function advanceAccounts(log: IntactLog, base: Accounts): Accounts {
  const replay = new AccountReplay(base, 'keep');
  replay.read(log, log.last);
  return replay.finish();
}

interface User {
  readonly password: Password;
  readonly roles: readonly string[];
}

/** Whether a request has changed something, and so has raised the revision. Null if that is not known. */
type Changed = boolean | null;

class AccountReplay {
  /** False from a hole on, until a revision shows that it has changed nothing. */
  isConfirmed = true;
  private readonly users = new Map<string, User>();
  private readonly roles = new Map<string, readonly Permission[]>();
  private isEnabled: boolean | null;
  private isComplete: boolean;
  /** Whether accounts are kept that a lost entry may have changed. */
  private isStale = false;
  /** The revision is at least this, and at most `unsure` higher. */
  private revision: number;
  private unsure = 0;

  /** @param outdated What becomes of the accounts that a lost entry may have changed. */
  constructor(
    base: Accounts,
    private readonly outdated: 'drop' | 'keep',
  ) {
    ({ isEnabled: this.isEnabled, isComplete: this.isComplete, revision: this.revision } = base);
    for (const { name, hash, roles } of Array.from(base.authUsers.values(), decodeUser))
      this.users.set(name, { password: { hash }, roles });
    for (const [key, row] of base.authRoles) this.roles.set(Buffer.from(key, 'latin1').toString(), decodeRole(row));
  }

  read(log: IntactLog, to: LogIndex): void {
    for (const entry of readWithHoles(log, to)) {
      if ('doubted' in entry) this.noteHole();
      else if (entry.kind === 'command' && !isV2(entry.data, 0, entry.data.length)) {
        const request = unlessThrown(ProtobufError, () => decodeAccountRequest(entry.data), null);
        if (request !== null) this.noteRequest(request);
      }
    }
  }

  /** A request may carry an older revision, if it was made before the last change or with an older token. */
  compareRevision(seen: number): void {
    const isExplained = this.isConfirmed ? seen <= this.revision + this.unsure : seen === this.revision;
    if (!isExplained) this.giveUp();
    if (!isExplained || seen >= this.revision) {
      this.unsure = isExplained ? this.revision + this.unsure - seen : 0;
      this.revision = this.outdated === 'keep' ? Math.max(seen, this.revision) : seen;
    }
    this.isConfirmed = true;
  }

  finish(): Accounts {
    if (!this.isConfirmed) this.giveUp();
    const keyOf = (name: string): string => Buffer.from(name).toString('latin1');
    const encode = (name: string, { password, roles }: User): Buffer =>
      encodeUser({ name, roles, hash: 'hash' in password ? password.hash : makeBcrypt(password.clear) });
    return {
      authUsers: new Map([...this.users].map(([name, user]) => [keyOf(name), encode(name, user)])),
      authRoles: new Map([...this.roles].map(([name, permissions]) => [keyOf(name), encodeRole(name, permissions)])),
      isEnabled: this.isEnabled,
      revision: this.revision + this.unsure,
      isComplete: this.isComplete,
    };
  }

  /** Turning authentication on does not raise the revision, so no later request shows whether a hole has done that. */
  private noteHole(): void {
    this.isConfirmed = false;
    if (this.isEnabled === false) this.isEnabled = null;
  }

  /** Entries that were not seen have changed the accounts, or may have. */
  private giveUp(): void {
    this.isComplete = false;
    if (this.isEnabled === false) this.isEnabled = null;
    this.isStale = this.outdated === 'keep';
    if (this.isStale) return;
    this.users.clear();
    this.roles.clear();
  }

  private noteRequest({ sender, revision, change }: AccountRequest): void {
    if (sender !== null && revision > 0) this.compareRevision(revision);
    if (change === null) return;
    if (change.kind === 'log-in') {
      // Without authentication, the server refuses a login before it reaches the log.
      if (this.isEnabled === false && !this.isConfirmed) this.giveUp();
      if (this.isEnabled !== false) this.isEnabled = true;
      return;
    }
    const isAllowed = this.mayAdminister(sender);
    if (isAllowed === false) return;
    const changed = isAllowed ? this.apply(change) : this.restrict(change);
    if (changed === true) this.revision += 1;
    if (changed === null) this.unsure += 1;
  }

  /** Null if that is not known. The user `root` cannot lose the root role while authentication is on. */
  private mayAdminister(sender: string | null): boolean | null {
    if (this.isEnabled === false || sender === ROOT) return true;
    if (sender !== null && !this.isStale && this.users.get(sender)?.roles.includes(ROOT) === true) return true;
    return this.isEnabled === true && (sender === null || this.isComplete) ? false : null;
  }

  /** Applies as much of a request that may have been denied as takes rights away. */
  private restrict(change: AccountChange): Changed {
    this.isComplete = false;
    if (change.kind === 'enable') return this.apply(change);
    if (change.kind === 'change-password') this.users.delete(change.user);
    // The grant may have replaced a permission by a weaker one.
    else if (change.kind === 'grant-permission') this.apply({ ...change, kind: 'revoke-permission' });
    else if (['delete-user', 'revoke-role', 'delete-role', 'revoke-permission'].includes(change.kind))
      this.apply(change);
    return null;
  }

  /** @see etcd v3.5, server/auth/store.go */
  private apply(change: AccountChange): Changed {
    if ('user' in change) return this.changeUser(change);
    if ('role' in change) return this.changeRole(change);
    const wasEnabled = this.isEnabled;
    if (change.kind === 'disable') {
      this.isEnabled = false;
      return wasEnabled;
    }
    if (!this.isComplete || this.users.get(ROOT)?.roles.includes(ROOT) === true) this.isEnabled = true;
    return false;
  }

  /** The outcome of a request that succeeds only if an account exists which the replay does not have. */
  private get ifUnknownExists(): Changed {
    return this.isComplete ? false : null;
  }

  /** The outcome of a request that fails if an account exists which the replay does not have. */
  private get unlessUnknownExists(): Changed {
    return this.isComplete ? true : null;
  }

  private changeUser(change: Extract<AccountChange, { user: string }>): Changed {
    const { user: name } = change;
    const user = this.users.get(name);
    if (change.kind === 'add-user') {
      if (user !== undefined || name === '') return false;
      if (this.users.size < MAX_ACCOUNTS) this.users.set(name, { password: change.password, roles: [] });
      return this.unlessUnknownExists;
    }
    if (user === undefined) return this.ifUnknownExists;
    if ('role' in change) return this.changeRolesOfUser(change, user);
    if (change.kind === 'delete-user') return !(name === ROOT && this.isEnabled === true) && this.users.delete(name);
    const hasPassword = !('hash' in user.password) || user.password.hash !== '';
    if (hasPassword) this.users.set(name, { ...user, password: change.password });
    return true;
  }

  private changeRolesOfUser(
    { kind, user: name, role }: Extract<AccountChange, { user: string; role: string }>,
    user: User,
  ): Changed {
    const hasRole = user.roles.includes(role);
    if (kind === 'revoke-role') {
      if (name === ROOT && role === ROOT && this.isEnabled === true) return false;
      this.users.set(name, { ...user, roles: user.roles.filter((each) => each !== role) });
      return hasRole || this.ifUnknownExists;
    }
    const isKnown = role === ROOT || this.roles.has(role);
    if (hasRole || (!isKnown && this.isComplete)) return false;
    this.users.set(name, { ...user, roles: [...user.roles, role].sort() });
    return this.unlessUnknownExists;
  }

  private changeRole(change: Extract<AccountChange, { role: string }>): Changed {
    const { role: name } = change;
    const permissions = this.roles.get(name);
    if (change.kind === 'add-role') {
      if (permissions !== undefined || name === '') return false;
      // A grant of this role has failed, if it came before the role.
      if (name !== ROOT) this.revokeFromAll(name);
      if (this.roles.size < MAX_ACCOUNTS) this.roles.set(name, []);
      return this.unlessUnknownExists;
    }
    if ('permission' in change)
      return permissions === undefined ? this.ifUnknownExists : this.changePermission(change, permissions);
    if (name === ROOT && this.isEnabled === true) return false;
    if (permissions !== undefined || !this.isComplete) this.revokeFromAll(name);
    return this.roles.delete(name) || this.ifUnknownExists;
  }

  private changePermission(
    { kind, role, permission }: Extract<AccountChange, { permission: Permission }>,
    permissions: readonly Permission[],
  ): Changed {
    const { key, end } = permission;
    const others = permissions.filter((each) => each.key !== key || each.end !== end);
    if (kind === 'revoke-permission') {
      this.roles.set(role, others);
      return others.length < permissions.length || this.ifUnknownExists;
    }
    // Only newer releases reject a range that holds no key.
    if (key === '' || (end !== '' && end !== '\0' && end <= key)) return null;
    this.roles.set(
      role,
      [...others, permission].sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key)),
    );
    return true;
  }

  private revokeFromAll(role: string): void {
    for (const [name, user] of this.users)
      if (user.roles.includes(role))
        this.users.set(name, { ...user, roles: user.roles.filter((each) => each !== role) });
  }
}
