import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../../../src/engine/errors.ts';
import {
  describeDestination,
  listDestination,
  showDestination,
} from '../../../../src/engine/workflows/repository/destination.ts';
import { openRepository } from '../../../../src/engine/workflows/repository/open.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { WITHOUT_AWS } from '../../../helpers/without-aws.ts';

describe('the destination of a backup', () => {
  it('is the absolute path of a directory', async () => {
    assert.deepEqual(listDestination(await describeDestination('backups/../etcd', { recipients: [] })), [
      ['stored in', path.join(process.cwd(), 'etcd')],
      ['retention', 'this command removes no backup'],
      ['encryption', 'none by this tool'],
    ]);
  });

  it('names the endpoint of a bucket, what is kept, and both encryptions', async () => {
    const storing = { recipients: ['age1a', 'age1b'], retention: { keep: 3, keepWithinMs: 7 * 86_400_000 } };
    const env = { ...WITHOUT_AWS, RAFT_INSPECTOR_S3_SSE_KMS_KEY_ID: 'alias/backups' };
    assert.equal(
      showDestination(await describeDestination('s3://backups/etcd', storing, env)),
      'Backups go to s3://backups/etcd at http://127.0.0.1:1/backups. ' +
        'Their retention: the last 7 d and the newest 3 snapshots; older backups are removed. ' +
        'Their encryption: with age, to age1a and age1b; on the server, aws:kms with the key alias/backups.',
    );
  });
});

describe('the name of a new repository directory', () => {
  const before = process.cwd();
  beforeEach(() => process.chdir(temporaryDirectory('raft-inspector-names-')));
  afterEach(() => {
    const directory = process.cwd();
    process.chdir(before);
    fs.rmSync(directory, { recursive: true });
  });

  const buckets = ['“s3://backups/q”', '"s3://backups/q"', "'s3://b'", ' s3://backups', '\u200bs3://backups'];
  const typos = ['s3//backups', 's3;//backups', 's3 ://backups', 'repo=s3://backups', './s3://backups', ' gs://b'];
  const variables = ['${REPO}', '$REPO/etcd', 'backups/$(NAME)', '%REPO%', 'backups/%i', '{{ repo }}', '~/backups'];
  for (const name of [...buckets, ...typos, ...variables])
    it(`is refused as ${name}, until the printed command has created it`, async () => {
      let hint = '';
      await assert.rejects(
        openRepository(name),
        (error) => error instanceof UsageError && Boolean((hint = error.hint)),
      );
      execSync(/mkdir .*/.exec(hint)![0]);
      await openRepository(name);
      await openRepository(`${name}/new`);
    });

  it('may be unusual in other ways', async () => {
    for (const name of ['s3', 's3/etcd', 's3-copy//etcd', 'c$/etcd', '100%', 'a/~', 'my backups', 'at-05:51:25Z'])
      await openRepository(name);
  });
});
