// What `snapshot save --repo` and `snapshot follow` share.
import { RefusedError } from '../../engine/errors.ts';
import { placeholder, type ToolCommand } from '../../engine/model/command.ts';
import type { EncryptionChoice } from '../../engine/workflows/repository/encryption-choice.ts';
import type { Values } from '../flags/common.ts';
import { withPartialResult } from '../frame/failure.ts';
import type { repoWriteFlags } from './flags.ts';

type Storing = ToolCommand<'snapshot save' | 'snapshot follow'>;

export function readEncryptionChoice(flags: Values<typeof repoWriteFlags>): EncryptionChoice {
  return flags['no-encryption'] === true ? [] : flags.recipient;
}

/** Adds to a refusal the commands that go on. @param typed The command that was refused. */
export function withWaysOn(error: unknown, typed: Storing): unknown {
  if (!(error instanceof RefusedError)) return error;
  const next = listWaysOn(error, typed);
  return next.length === 0 ? error : withPartialResult(error, { data: null, next });
}

export function listWaysOn({ rule }: RefusedError, typed: Storing): Storing[] {
  const add = (flags: Storing['flags']): Storing => ({ ...typed, flags: { ...typed.flags, ...flags } });
  if (rule === 'unencrypted-bucket')
    return [add({ recipient: placeholder('age1...') }), add({ 'no-encryption': true })];
  if (rule === 'repository-encrypted') return [add({ 'no-encryption': false })];
  if (rule !== 'repository-missing' && rule !== 'partial-backup') return [];
  return [add({ override: [...[typed.flags['override'] ?? []].flat().map(String), rule] })];
}
