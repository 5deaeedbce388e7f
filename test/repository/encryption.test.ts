// The kinds of keys that backups are encrypted to.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { decryptWith, encryptTo, transformBytes } from '../../src/engine/workflows/repository/encryption.ts';
import { findLacks } from '../../src/engine/workflows/repository/protection/rehearsal.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const CONTENT = Buffer.from('a segment');

describe('the keys of backups', () => {
  let directory: string;
  before(() => void (directory = temporaryDirectory('raft-inspector-keys-')));
  after(() => fs.rmSync(directory, { recursive: true, force: true }));

  async function sealAndOpen(owner: string, ...tried: string[]): Promise<Buffer> {
    const [file, recipients] = [path.join(directory, 'key.txt'), [await identityToRecipient(owner)]];
    fs.writeFileSync(file, tried.join('\n'));
    const sealed = await transformBytes(await encryptTo(recipients), CONTENT);
    return transformBytes(await decryptWith(file, recipients), sealed);
  }

  for (const generate of [generateX25519Identity, generateHybridIdentity]) {
    it(`open a backup from among other keys: ${generate.name}`, async () => {
      const [owner, ...others] = [await generate(), await generateX25519Identity(), await generateHybridIdentity()];
      assert.deepEqual(await sealAndOpen(owner, ...others, owner), CONTENT);
      await assert.rejects(sealAndOpen(owner, ...others), { rule: 'wrong-key', message: /no key in .* opens it$/ });
    });

    it(`are called damaged without being repeated: ${generate.name}`, async () => {
      const owner = await generate();
      await assert.rejects(sealAndOpen(owner, owner.slice(0, -1)), (error: Error) => {
        assert.match(error.message, /is damaged$/);
        return !error.message.includes(owner.slice(20, 40));
      });
    });

    it(`open a backup beside a damaged key, or a comment on one: ${generate.name}`, async () => {
      const [owner, other] = [await generate(), await generate()];
      for (const line of ['# AGE-SECRET-KEY-1ABC... is retired', other.slice(0, -1)])
        assert.deepEqual(await sealAndOpen(owner, line, owner), CONTENT);
      const message = /^.{0,300}opens it, but one is damaged$/;
      await assert.rejects(sealAndOpen(owner, owner.slice(0, -1), other), { rule: 'wrong-key', message });
    });
  }

  it('open several backups from a pipe, which cannot serve scheduled rehearsals', async () => {
    const [owner, pipe] = [await generateX25519Identity(), path.join(directory, 'pipe')];
    const recipients = [await identityToRecipient(owner)];
    const sealed = await transformBytes(await encryptTo(recipients), CONTENT);
    execFileSync('mkfifo', [pipe]);
    // An open reader keeps what is written in the pipe.
    const keeper = fs.openSync(pipe, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
    fs.writeFileSync(pipe, owner);
    for (const _ of [1, 2])
      assert.deepEqual(await transformBytes(await decryptWith(pipe, recipients), sealed), CONTENT);
    fs.closeSync(keeper);
    const [lack] = await findLacks({ flags: { identity: pipe } } as any, { title: 'etcd' } as any, recipients);
    assert.match(lack!.message, /^--identity is a pipe/);
  });

  it('cannot mix post-quantum ones with others', async () => {
    const identities = [await generateX25519Identity(), await generateHybridIdentity()];
    await assert.rejects(encryptTo(await Promise.all(identities.map(identityToRecipient))), /mix post-quantum keys/);
  });
});
