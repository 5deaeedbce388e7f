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
