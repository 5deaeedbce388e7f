import { z } from 'zod';
import type { CredentialFacts, MissingCredentials } from '../../live/client-conventions.ts';
import type { Connection } from '../../live/connection.ts';
import { checkTokenInBackup, checkTokenInCopy } from './backup-token.ts';
import { APIS, type HashicorpKind, openApi, parseAnswer } from './live/api.ts';

const ASK_MS = 5000;
const REMOVE_PEER = 'sys/storage/raft/remove-peer';
const CAPABILITIES = z.object({ capabilities: z.array(z.string()) });

/** How to ask whether a token may remove a member. Nomad needs a management token even to list them. */
const MAY_REMOVE = {
  consul: APIS.consul.mayHandOver,
  nomad: null,
  vault: {
    method: 'POST',
    path: '/v1/sys/capabilities-self',
    body: JSON.stringify({ paths: [REMOVE_PEER] }),
    read: (answer: unknown) =>
      CAPABILITIES.safeParse(answer).data?.capabilities.some((each) => ['root', 'update'].includes(each)) ?? null,
  },
} as const;

const REMOVAL_RIGHT = { consul: 'operator = "write"', nomad: 'the type management', vault: `update on ${REMOVE_PEER}` };

/** A token is checked by a cluster that has a leader, or against a backup. Otherwise only a missing one is known. */
export async function checkCredentials(
  kind: HashicorpKind,
  facts: CredentialFacts,
): Promise<MissingCredentials | null> {
  const { title, tokenVariable } = APIS[kind];
  const { settings, connection, isServing, removesMembers, backup, copyEndpoint } = facts;
  if (isServing) {
    if (!removesMembers || (await mayRemove(kind, connection)) !== false) return null;
    const hint = `Use a token with ${REMOVAL_RIGHT[kind]}`;
    return { reason: `the token may not remove the old member from ${title}`, hint, isCertain: true };
  }
  if (connection.token != null) {
    if (backup !== undefined) return checkTokenInBackup(kind, connection.token, backup, settings);
    // Consul and Nomad are rehearsed without ACLs.
    return kind === 'vault' && copyEndpoint !== undefined ? checkTokenInCopy(connection.token, copyEndpoint) : null;
  }
  if (kind !== 'vault' && settings.get('acl.enabled') !== 'true') return null;
  if (kind === 'consul' && settings.get('acl.default-policy') !== 'deny') return null;
  return {
    reason: `${title} asks for a token, and none is given, so the new cluster could not be checked`,
    hint: `Give one with --token-file or ${tokenVariable}`,
    // Consul may give the rights to requests without a token.
    isCertain: kind !== 'consul',
  };
}

/** Null if the server does not say. */
async function mayRemove(kind: HashicorpKind, connection: Connection): Promise<boolean | null> {
  const question = MAY_REMOVE[kind];
  if (question === null) return null;
  const { path, read, ...call } = question;
  const { client, urls } = openApi(kind, connection);
  const answer = await client.ask(`${urls[0]}${path}`, { ...call, timeoutMs: ASK_MS }).catch(() => null);
  return answer?.status === 200 ? read(parseAnswer(answer.body)) : null;
}
