// Lines that were composed for these tests, with invented names.
import assert from 'node:assert/strict';
import { explainText } from '../../../../helpers/log-stories.ts';

const LISTENER = 'Error initializing listener of type tcp: error loading TLS cert:';
const BARRIER = '[ERROR] core: barrier init check failed: error="failed to check for initialization:';
const NOT_AN_AUTHORITY = 'possibly because of "x509: invalid signature: parent certificate cannot sign this kind"';
const PEERS = 'failed to start Raft: recovery failed to parse peers.json:';
const MIGRATION = '[WARN]  storage migration check error: error="open /srv/ash/core/_migration: permission denied"';
const HEALTH = 'failed to check the health of member b2b2b2b2b2b2b2b2 on https://birch:2379';

const REASONS: readonly [text: string, cause: string, advice: RegExp][] = [
  [`${LISTENER} open tls/ash.pem: no such file or directory`, 'certificate-wrong', /correct the path/],
  [`${BARRIER} open /srv/ash/core/_keyring: permission denied"`, 'wrong-owner', /chown/],
  [`${BARRIER} Unexpected response code: 500"`, 'storage-unavailable', /storage block/],
  ["[ERR] audit: backend 'ash/' failed to log request: Unix syslog delivery error", 'audit-blocked', /syslog daemon/],
  ['error fetching AWS KMS wrapping key information: NotFoundException: ash', 'seal-unavailable', /region/],
  ['Error unsealing: Code: 500. cipher: message authentication failed', 'wrong-unseal-key', /the other nodes/],
  ['[ERROR] client: error registering: node secret ID does not match', 'name-conflict', /no_host_uuid/],
  ["[ERROR] memberlist: Member 'ash' part of wrong datacenter 'south'", 'bad-settings', /same datacenter/],
  ['[WARN] raft: EnableSingleNode disabled, and no known peers. Aborting election.', 'never-joined', /have left/],
  ['rafthttp: request cluster ID mismatch (got a1 want b2)', 'other-cluster', /meant to be separate/],
  [`${LISTENER} tls: failed to find any PEM data in certificate input`, 'certificate-wrong', /PEM file/],
  [`x509: certificate signed by unknown authority (${NOT_AN_AUTHORITY})`, 'certificate-wrong', /^Reissue/],
  [
    '==> Reading remote state failed: read tcp 192.0.2.2:8300: reset\n[ERR] consul.rpc: unrecognized RPC byte: 9',
    'wrong-api',
    /gossip port/,
  ],
  [`nomad: ${PEERS} json: cannot unmarshal object into Go value of type string`, 'recovery-leftover', /array of addr/],
  [`WARNING! Unable to read storage migration status.\n${MIGRATION}`, 'wrong-owner', /user/],
  [`${HEALTH}: dial tcp 192.0.2.2:2379: i/o timeout`, 'cut-off', /firewalls/],
];

describe('the reason within a known message', () => {
  for (const [text, cause, advice] of REASONS)
    it(`decides the advice for ${text}`, async () => {
      const { diagnosis } = await explainText(text);
      assert.equal(diagnosis?.cause, cause);
      assert.match(diagnosis.repair, advice);
    });

  for (const [head, cause] of [
    ['fatal error: runtime: cannot allocate memory', 'out-of-memory'],
    ['fatal error: pageAlloc: out of memory', 'out-of-memory'],
    ['panic: mmap: cannot allocate memory', 'out-of-memory'],
    ['panic: write /srv/ash/raft.db: no space left on device', 'disk-full'],
    ['panic: runtime error: index out of range [7] with length 0', 'data-damaged'],
  ])
    it(`takes a crash in the pages of bbolt for ${cause} after "${head}"`, async () => {
      const call = 'go.etcd.io/bbolt.(*Bucket).pageNode(0xc000, 0x2)\n\t/src/bbolt/bucket.go:712 +0x1f';
      const { diagnosis } = await explainText(`${head}\n\ngoroutine 41 [running]:\n${call}`);
      assert.equal(diagnosis?.cause, cause);
    });

  it('does not join a line to the longest one if another line begins with the same word', async () => {
    const lines = ['member a1 is healthy', `${HEALTH}: dial tcp 192.0.2.2:2379: i/o timeout`, 'member c3 is healthy'];
    const { diagnosis } = await explainText(lines.join('\n'));
    assert.deepEqual(diagnosis?.evidence, [`line 2: ${lines[1]}`]);
  });

  it('quotes the calls that fail beside an election', async () => {
    const refused = 'could not connect: dial tcp 192.0.2.2:2380: connect: connection refused';
    const { diagnosis } = await explainText(
      '2026-03-01 12:00:01.000000 I | raft: a1a1a1a1a1a1a1a1 is starting a new election at term 9\n' +
        `2026-03-01 12:00:02.000000 W | rafthttp: health check for peer b2b2b2b2b2b2b2b2 ${refused}`,
    );
    assert.equal(diagnosis?.cause, 'majority-lost');
    assert.match(diagnosis.evidence.join('\n'), /new election[^]*192\.0\.2\.2:2380/);
  });
});
