import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { encode } from '@msgpack/msgpack';
import type { BackupToRestore } from '../../../../src/engine/live/client-conventions.ts';
import { checkTokenInBackup } from '../../../../src/engine/products/hashicorp/backup-token.ts';

const TOKEN = { AccessorID: randomUUID(), SecretID: randomUUID() };
const [SET, DELETE] = [{ Tokens: [TOKEN] }, { AccessorIDs: [TOKEN.AccessorID] }];

async function judge(tokens: object[], commands: object[], settings: Record<string, string> = {}) {
  const backup = {
    readRecords: async (onRecord) => tokens.forEach((token) => onRecord('ACLToken', '', encode(token))),
    entries: () => commands.map((command) => ({ kind: 'command', data: Buffer.of(17, ...encode(command)) }) as never),
  } as Pick<BackupToRestore, 'readRecords' | 'entries'> as BackupToRestore;
  const all = new Map(Object.entries({ 'acl.enabled': 'true', ...settings }));
  const missing = await checkTokenInBackup('nomad', TOKEN.SecretID, backup, all);
  return missing === null ? 'fits' : missing.isCertain ? 'refused' : 'unknown';
}

describe('a token of Nomad, in records and commands that the test builds', () => {
  it('is found in the snapshot or in the log after it', async () => {
    assert.deepEqual([await judge([TOKEN], []), await judge([], [SET])], ['fits', 'fits']);
    assert.equal(await judge([{ ...TOKEN, SecretID: randomUUID() }], [{ Value: TOKEN.SecretID }]), 'refused');
  });

  it('is unknown after a command that may delete it', async () => {
    assert.deepEqual([await judge([TOKEN], [DELETE]), await judge([], [SET, DELETE])], ['unknown', 'unknown']);
  });

  it('is not refused if it is not needed, or if another region may have it', async () => {
    assert.equal(await judge([], [], { 'acl.enabled': 'false' }), 'fits');
    assert.equal(await judge([], [], { 'server.authoritative-region': 'west' }), 'unknown');
  });
});
