// The flags with which `kv restore` selects keys and their source, and what it gets from either kind of source.
import { Flags } from '@oclif/core';
import type { ToolCommand } from '../../engine/model/command.ts';
import type { Finding } from '../../engine/model/finding.ts';
import type { StateAsOf } from '../../engine/model/state-as-of.ts';
import type { PutBackSource } from '../../engine/workflows/keys/put-back.ts';
import { flagsIn, textsFlag } from '../flags/common.ts';
import { recipientFlag } from '../flags/recipient.ts';
import { untilFlag } from '../flags/time.ts';
import { beforeFlag, keyRepoFlags, selectionFlags, sourceFlags } from './flags.ts';

const copy = flagsIn('VAULT AND NOMAD');

const copyFlags = {
  job: textsFlag('<id>', 'Nomad: select this job'),
  'unseal-command': copy.text('<command>', 'Shell command that unseals the copy at $VAULT_ADDR'),
  'copy-token-file': copy.text(
    '<file>',
    'Token for the copy of Vault, if the backup does not know yours; it is read after --unseal-command',
  ),
  recipient: recipientFlag('VAULT AND NOMAD', 'Encrypt the values that --overwrite replaces to this public age key'),
};

export const restoreKeyFlags = {
  prefix: {
    ...selectionFlags.prefix,
    summary: 'Select the keys or variables with this prefix; for Vault, the path of a secret or a folder',
  },
  namespace: {
    ...selectionFlags.namespace,
    summary: 'Select a namespace of Kubernetes, or look only in this one of Nomad',
  },
  source: Flags.string({
    multiple: true,
    helpValue: '<place>',
    summary: 'Snapshots, data directories or archives to read the keys from',
    description:
      'Give one or more paths, separated by spaces; each may be [user@]host:path. For Vault and Nomad, the first is a snapshot, and the others add their logs',
  }),
  until: untilFlag({
    min: 1,
    summary: 'Put back the keys that existed after this entry, with the values that they had then',
  }),
  before: beforeFlag,
  ...copyFlags,
  ...keyRepoFlags,
  identity: { ...keyRepoFlags.identity, summary: 'File with the private age key of the repository, or of the journal' },
  binary: flagsIn('REPLAY').texts(
    '<file>',
    'Server program for the copy, or the etcd for each version in the log (default: $VAULT_BINARY etc., then PATH)',
  ),
  ...sourceFlags,
};

export interface FoundKeys extends PutBackSource {
  readonly findings: readonly Finding[];
  readonly asOf: StateAsOf | undefined;
  /** The command that finds the same keys again. */
  readonly preview: ToolCommand<'kv restore'>;
  /** The previews of earlier states, if this one may be too late. */
  readonly earlier: readonly ToolCommand[];
}
