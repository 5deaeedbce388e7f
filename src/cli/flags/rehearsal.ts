import type { RehearsalServerOptions } from '../../engine/live/servers/rehearsal.ts';
import { clientEnvironment, readToken } from '../cluster/client-environment.ts';
import { toolProgram } from '../practice/lab-frame.ts';
import { showInstruction } from '../render/new-member.ts';
import { engineFlag, flagsIn, textFlag, type Values } from './common.ts';
import { encryptionFlags, parseKeySource } from './encryption.ts';

const vault = flagsIn('VAULT');

/** The flags of commands that start a server on a copy. The value of `--unseal-command` may hold keys: never repeat it. */
export const rehearsalFlags = {
  scratch: textFlag('<dir>', 'Where to make the copy (default: the directory for temporary files)'),
  binary: textFlag('<file>', 'Server program to start (default: $ETCD_BINARY, $VAULT_BINARY etc., then PATH)'),
  'machine-module': engineFlag('<file>', "Module that creates a service's own state machine for the rehearsal"),
  'unseal-command': vault.text('<command>', 'Shell command that unseals the copy at $VAULT_ADDR'),
  'unseal-by-hand': vault.toggle('Show the address of the copy, and wait until you have unsealed it'),
  'token-file': vault.text('<file>', "Token to read and write the copy with (default: that of Vault's own client)"),
  ...encryptionFlags,
};

/** @throws {UnreadableError} When the token file cannot be read, which is better known before the keys are fetched. */
export function rehearsalOptions(
  flags: Values<typeof rehearsalFlags>,
  run: { readonly root: string; readonly timeoutMs: number | undefined; readonly clearProgress: () => void },
): RehearsalServerOptions & { readonly scratch: string | undefined } {
  const given = readToken(flags['token-file'], null);
  return {
    ...serverOptions(flags, run.root),
    scratch: flags.scratch,
    startMs: run.timeoutMs,
    token: (kind) => given ?? readToken(undefined, clientEnvironment(kind, process.env)),
    askToUnseal: !flags['unseal-by-hand']
      ? undefined
      : (step) => {
          run.clearProgress();
          showInstruction(step);
        },
  };
}

/** The options that the rehearsal within `recover run` takes too. */
export function serverOptions(flags: Values<typeof rehearsalFlags>, root: string) {
  return {
    program: toolProgram(root),
    binary: flags.binary,
    machineModule: flags['machine-module'],
    encryption: parseKeySource(flags),
    user: clientEnvironment('etcd', process.env).user,
    unsealCommand: flags['unseal-command'],
  };
}
