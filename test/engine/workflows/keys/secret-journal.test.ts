import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { parseExactJson, sliceMember, writeExactJson } from '../../../../src/engine/formats/json/exact.ts';
import { PutBackJournal } from '../../../../src/engine/workflows/keys/journal.ts';
import { chooseUndo } from '../../../../src/engine/workflows/keys/undo.ts';
import { digestValue, ValueStore } from '../../../../src/engine/sites/paths/value-store.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { skipUnlessLinux } from '../../../helpers/linux-only.ts';

const SAMPLE = path.join(ROOT, 'fixtures/put-back');
const CLUSTER = { product: 'vault', clusterId: 'sample' };
const [OURS, OTHER] = ['{"pin":"1234"}', '{"pin":"9999"}'].map((text) => Buffer.from(text));

const open = (file, keys) => new PutBackJournal(file, CLUSTER, { token: null, recipients: [], ...keys });

describe('the journal of secrets', () => {
  let directory;
  beforeEach(() => (directory = temporaryDirectory('raft-inspector-journal-')));
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  it('opens as it was first written, with the identity and any token', async () => {
    const file = path.join(SAMPLE, 'vault.ndjson');
    await assert.rejects(open(file, { token: 'sample-token' }).writes(), { rule: 'wrong-key' });
    const writes = await open(file, { identity: path.join(SAMPLE, 'key.txt') }).writes();
    assert.deepEqual(
      writes.map(({ replaced, revision, hasDigest }) => [replaced, revision, hasDigest(digestValue(OURS))]),
      [
        [null, 0, true],
        [{ value: OTHER.toString('base64') }, 0, true],
        [{ revision: 2 }, 3, true],
      ],
    );
  });

  it('lets only the holder of the token test a guess', async () => {
    const file = path.join(directory, 'journal');
    const digest = digestValue(OURS);
    const intents = ['a', 'b'].map((key) => ({ key, digest, replaced: null }));
    for (const batch of [intents, intents]) await open(file, { token: 'first' }).begin(batch);
    const stored = fs.readFileSync(file, 'utf8').match(/(?<="digest":")[^"]+/g);
    assert.equal(new Set([digest, ...stored]).size, 5);
    const [{ hasDigest }] = await open(file, { token: 'first' }).writes();
    assert.deepEqual([hasDigest(digest), hasDigest(digestValue(OTHER))], [true, false]);
    for (const token of ['second', '', null]) assert.equal((await open(file, { token }).writes())[0].hasDigest, null);
  });

  it('takes no replaced value without a recipient', async () => {
    const file = path.join(directory, 'journal');
    await assert.rejects(open(file, { token: 'first' }).begin([{ key: 'a', digest: '', replaced: { value: 'eA==' } }]));
    assert.ok(!fs.existsSync(file));
  });
});

describe('the undo of a write', () => {
  const known = (digest) => digest === digestValue(OURS);
  const at = (revision, value) => ({ revision, value });
  const CASES = [
    // The recorded revision, the test of the digest, what the cluster has, and what it had before.
    [5, null, at(5, OURS), null, 'delete'],
    [5, null, at(5, OURS), OTHER, 'revert'],
    [5, null, at(5, OURS), undefined, 'version-gone'],
    [5, known, at(6, OURS), null, 'changed'],
    [5, null, at(6, OTHER), OTHER, 'undone'],
    [1, known, at(1, OTHER), null, 'changed'],
    [5, known, null, null, 'undone'],
    [5, known, null, OTHER, 'changed'],
    [0, known, at(0, OURS), null, 'delete'],
    [0, known, at(0, OTHER), null, 'changed'],
    [0, null, at(0, OURS), null, 'unverified'],
    [undefined, known, at(7, OURS), OTHER, 'revert'],
    [undefined, null, at(7, OURS), OTHER, 'unverified'],
    [undefined, null, at(4, OTHER), OTHER, 'undone'],
  ];

  it('changes only what is known to be that write', () => {
    assert.deepEqual(
      CASES.map(([revision, hasDigest, found, before]) => chooseUndo({ revision, hasDigest }, found, before)),
      CASES.map((row) => row[4]),
    );
  });
});

describe('a value on its way back', () => {
  it('keeps every number and every text', () => {
    const data = '{"data":1.10,"a":"\\\\","b":"\\",}:","c":[12345678901234567890,{"data":2}]}';
    assert.equal(sliceMember(`{"x":"data","y":{"data":0},"data":${data},"z":1}`, 'data'), data);
    assert.equal(sliceMember('{"x":"data","y":{"data":0}}', 'data'), undefined);
    const job = parseExactJson('{"b":9223372036854775807,"__proto__":[null,"ü"],"a":true}');
    assert.equal(writeExactJson(job), '{"__proto__":[null,"ü"],"a":true,"b":9223372036854775807}');
  });

  it('is encrypted if it does not fit into memory', function () {
    skipUnlessLinux(this, '/proc');
    const store = new ValueStore();
    store.keep(Buffer.alloc(32 << 20));
    // Each of the first two fills a block, which is written when the next one begins.
    const large = Buffer.alloc(300_001, OURS);
    const values = [large, large, crypto.randomBytes(1001)];
    const before = fs.readdirSync('/proc/self/fd').filter(isSpill);
    assert.deepEqual(
      values.map((value) => store.keep(value)).map((kept) => kept.read()),
      values,
    );
    const fd = fs.readdirSync('/proc/self/fd').find((each) => isSpill(each) && !before.includes(each));
    const spilled = fs.readFileSync(`/proc/self/fd/${fd}`);
    assert.deepEqual([spilled.length, spilled.includes('pin')], [2 * large.length, false]);
    assert.notDeepEqual(spilled.subarray(0, 64), spilled.subarray(large.length, large.length + 64));
  });
});

function isSpill(fd) {
  return fs.existsSync(`/proc/self/fd/${fd}`) && fs.readlinkSync(`/proc/self/fd/${fd}`).endsWith('/values (deleted)');
}
