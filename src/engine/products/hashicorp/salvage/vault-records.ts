// What the records in Vault's storage are for, as far as their loss matters.
import { KEYRING } from '../disk/vault-operations.ts';
import type { Row } from './merge-rows.ts';

export const SEAL_SETTINGS = 'core/seal-config';
export const STORED_ROOT_KEY = 'core/hsm/barrier-unseal-keys';
export const MOUNTS = 'core/mounts';
const TOKEN_SALT = 'sys/token/salt';
const NAMESPACE = /^namespaces\/[^/]+\//;
/** Tokens, policies, and the users, roles and secret ids of auth methods. A salt never changes, and grants nothing. */
const GRANTS = /^(?:sys\/token\/(?:id|accessor|parent|roles)\/|sys\/policy|auth\/[^/]+\/(?!salt$))/;

/**
 * Whether a row that is not proven is left out. What grants access may have been revoked. An old lease is kept, because
 * a second revocation does no harm, but Vault seals itself over one that it cannot decrypt.
 */
export function isWithheld({ key, risk }: Row): boolean {
  if (risk === null) return false;
  const inNamespace = key.replace(NAMESPACE, '');
  return GRANTS.test(inNamespace) || (risk === 'damaged' && inNamespace.startsWith('sys/expire/'));
}

/** The records without which Vault does not serve. Each text completes "nothing can be salvaged, because ". */
export const VITAL_RECORDS: readonly { key: string; reason: string }[] = [
  { key: KEYRING, reason: 'the keyring is lost, without which no value can be decrypted' },
  { key: STORED_ROOT_KEY, reason: 'the root key that the seal protects is lost, so no key would unseal the server' },
  { key: SEAL_SETTINGS, reason: 'the seal configuration is lost, without which the server cannot be unsealed' },
  { key: MOUNTS, reason: 'the mount table is lost, without which the server finds none of its secrets' },
];

export interface Concern {
  /** The keys that begin with one of these. */
  readonly prefixes: readonly string[];
  /** The keys that cannot be reached without them. */
  readonly hides?: string;
  readonly sentence: string;
}

/** Version 2 of the KV engine keeps its records in a second folder with a random name. */
const VERSIONED_ENGINE = /^(?:namespaces\/[^/]+\/)?logical\/[^/]+\/[0-9a-f-]{36}\//;
/** It derives the key of each secret from these two, and makes new ones if they are missing. */
const ENGINE_KEYS = ['policy/metadata', 'salt'];

export function isEngineKey(key: string): boolean {
  return ENGINE_KEYS.some((name) => key.endsWith(name));
}

/** The concerns of the KV engine that a key belongs to. */
export function listEngineConcerns(key: string): Concern[] {
  const folder = VERSIONED_ENGINE.exec(key)?.[0];
  const sentence =
    'A KV engine of version 2 may have lost the key or the salt without which it finds none of its secrets.';
  return folder === undefined
    ? []
    : ENGINE_KEYS.map((name) => ({ prefixes: [folder + name], hides: folder, sentence }));
}

/** What it means for the operator if some of these keys are missing or old. */
export const CONCERNS: readonly Concern[] = [
  {
    prefixes: [KEYRING, STORED_ROOT_KEY, SEAL_SETTINGS],
    sentence:
      'The keyring or the records of the seal may be older ones. If the keys were rotated since, the server does not ' +
      'unseal, or needs the earlier unseal keys. Rehearse with --unseal-command.',
  },
  {
    prefixes: [MOUNTS, 'core/local-mounts'],
    hides: 'logical/',
    sentence:
      'The mount table may be old or incomplete. The secrets of an engine that it lacks cannot be reached, and an ' +
      'engine that was disabled may be back. Check vault secrets list.',
  },
  {
    prefixes: ['core/auth', 'core/local-auth'],
    hides: 'auth/',
    sentence: 'The table of auth methods may be old or lost. Check vault auth list, and set up what is missing again.',
  },
  {
    prefixes: ['core/audit', 'core/local-audit'],
    sentence: 'The table of audit devices may be old or lost, so requests may not be audited. Check vault audit list.',
  },
  {
    prefixes: ['sys/token/id/', TOKEN_SALT],
    sentence:
      'Tokens may be lost, the root token among them. None is taken from an older copy, because it may have been ' +
      'revoked. vault operator generate-root makes a new root token. For that, Vault 2 needs the setting ' +
      'enable_unauthenticated_access, and OpenBao 2.6 needs disable_unauthed_generate_root_endpoints = false.',
  },
  {
    prefixes: ['sys/policy/'],
    sentence:
      'Policies may be lost, also those that deny access. None is taken from an older copy, because it may grant too ' +
      'much. Write them again before clients return.',
  },
  {
    prefixes: ['auth/'],
    sentence:
      'Users, roles and secret ids of auth methods may be lost. None is taken from an older copy, because it may ' +
      'have been removed.',
  },
  {
    prefixes: ['sys/expire/'],
    sentence: 'Leases may be lost. The server does not revoke their credentials in other systems, so do that by hand.',
  },
];
