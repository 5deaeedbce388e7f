// The requests that change users and roles, and the rows of roles. Field numbers are those of etcd's
// api/etcdserverpb/raft_internal.proto and rpc.proto, and of api/authpb/auth.proto.
import { type Key, keyToBytes, toKey } from '../../../disk/keys.ts';
import { bytesField, varintField } from '../../../formats/protobuf-writer.ts';
import { ProtobufReader, WIRE } from '../../../formats/protobuf.ts';

const HEADER = 100;

export interface Permission {
  readonly type: number;
  readonly key: Key;
  readonly end: Key;
}

/** Before 3.5, etcd logs the password itself. A user who has only a certificate has an empty hash. */
export type Password = { readonly hash: string } | { readonly clear: string };

export type AccountChange =
  | { readonly kind: 'enable' | 'disable' | 'log-in' }
  | { readonly kind: 'add-user' | 'change-password'; readonly user: string; readonly password: Password }
  | { readonly kind: 'delete-user'; readonly user: string }
  | { readonly kind: 'grant-role' | 'revoke-role'; readonly user: string; readonly role: string }
  | { readonly kind: 'add-role' | 'delete-role'; readonly role: string }
  | { readonly kind: 'grant-permission' | 'revoke-permission'; readonly role: string; readonly permission: Permission };

export interface AccountRequest {
  /** Null for a client without credentials. */
  readonly sender: string | null;
  /** The revision of the users with which the request was made, or 0. */
  readonly revision: number;
  /** Null for a request that does something else. */
  readonly change: AccountChange | null;
}

/** The fields of a message that occur once. */
class Fields {
  private readonly values = new Map<number, Uint8Array | number>();

  constructor(message: Uint8Array) {
    for (const reader = new ProtobufReader(message); reader.next();)
      this.values.set(reader.field, reader.wire === WIRE.bytes ? reader.bytes : Number(reader.bigint));
  }

  bytes(field: number): Uint8Array {
    const value = this.values.get(field);
    return typeof value === 'object' ? value : new Uint8Array();
  }

  text(field: number): string {
    return Buffer.from(this.bytes(field)).toString();
  }

  number(field: number): number {
    const value = this.values.get(field);
    return typeof value === 'number' ? value : 0;
  }
}

const CHANGES: Readonly<Record<number, (fields: Fields) => AccountChange>> = {
  1000: () => ({ kind: 'enable' }),
  1011: () => ({ kind: 'disable' }),
  1012: () => ({ kind: 'log-in' }),
  1100: (fields) => {
    const hasNone = new Fields(fields.bytes(3)).number(1) !== 0;
    return { kind: 'add-user', user: fields.text(1), password: hasNone ? { hash: '' } : decodePassword(fields, 4) };
  },
  1101: (fields) => ({ kind: 'delete-user', user: fields.text(1) }),
  1103: (fields) => ({ kind: 'change-password', user: fields.text(1), password: decodePassword(fields, 3) }),
  1104: (fields) => ({ kind: 'grant-role', user: fields.text(1), role: fields.text(2) }),
  1105: (fields) => ({ kind: 'revoke-role', user: fields.text(1), role: fields.text(2) }),
  1200: (fields) => ({ kind: 'add-role', role: fields.text(1) }),
  1201: (fields) => ({ kind: 'delete-role', role: fields.text(1) }),
  1203: (fields) => ({
    kind: 'grant-permission',
    role: fields.text(1),
    permission: decodePermission(new Fields(fields.bytes(2))),
  }),
  // Its key and the end of its range have the numbers that they have in a permission.
  1204: (fields) => ({ kind: 'revoke-permission', role: fields.text(1), permission: decodePermission(fields) }),
};

/** @throws {ProtobufError} */
export function decodeAccountRequest(data: Uint8Array): AccountRequest {
  let header: Fields | undefined;
  let change: AccountChange | null = null;
  for (const reader = new ProtobufReader(data); reader.next();) {
    if (reader.field === HEADER) header = new Fields(reader.bytes);
    else change = CHANGES[reader.field]?.(new Fields(reader.bytes)) ?? change;
  }
  return { sender: header?.text(2) || null, revision: header?.number(3) ?? 0, change };
}

function decodePassword(fields: Fields, hashField: number): Password {
  const [clear, encoded] = [fields.text(2), fields.text(hashField)];
  return encoded === '' && clear !== '' ? { clear } : { hash: Buffer.from(encoded, 'base64').toString() };
}

function decodePermission(fields: Fields): Permission {
  return { type: fields.number(1), key: toKey(fields.bytes(2)), end: toKey(fields.bytes(3)) };
}

export function decodeRole(row: Uint8Array): Permission[] {
  const permissions: Permission[] = [];
  for (const reader = new ProtobufReader(row); reader.next();)
    if (reader.field === 2) permissions.push(decodePermission(new Fields(reader.bytes)));
  return permissions;
}

export function encodeRole(name: string, permissions: readonly Permission[]): Buffer {
  const encode = ({ type, key, end }: Permission): Buffer =>
    Buffer.concat([
      ...(type === 0 ? [] : [varintField(1, type)]),
      bytesField(2, keyToBytes(key)),
      ...(end === '' ? [] : [bytesField(3, keyToBytes(end))]),
    ]);
  return Buffer.concat([bytesField(1, name), ...permissions.map((each) => bytesField(2, encode(each)))]);
}
