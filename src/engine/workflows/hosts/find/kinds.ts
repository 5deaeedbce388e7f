import { UsageError } from '../../../errors.ts';
import type { Installation, ServerProfile, ServerProgram } from '../../../model/host-rules.ts';
import { SERVER_PROFILES } from '../../../places/from/launch.ts';

/** A kind of server that can be found on a host. */
export interface ServerKind {
  readonly profile: ServerProfile;
  readonly program: ServerProgram;
  readonly installation: Installation;
}

export const SERVER_KINDS: readonly ServerKind[] = SERVER_PROFILES.flatMap((profile) => {
  const {
    installation,
    programs: [program],
  } = profile;
  return installation === null || program === undefined ? [] : [{ profile, program, installation }];
});

/** @throws {UsageError} If the servers of this product cannot be managed on hosts. */
export function kindNamed(product: string): ServerKind {
  const kind = SERVER_KINDS.find(({ profile }) => profile.kind === product);
  if (kind !== undefined) return kind;
  throw new UsageError(`servers of the kind ${product} cannot be managed on hosts`, 'Leave out --host');
}
