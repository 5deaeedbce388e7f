// Lines that were composed for these tests, with invented names.
import assert from 'node:assert/strict';
import { explainText } from '../../../../helpers/log-stories.ts';

const REASONS: readonly [records: string[], cause: string, advice: RegExp][] = [
  [["error verifying flags, 'true' is not a valid flag"], 'bad-settings', /equals sign/],
  [['error verifying flags, -advertise-client-urls is required'], 'bad-settings', /ETCD_ADVERTISE_CLIENT_URLS/],
  [['error setting up initial cluster: URL scheme must be http or https:'], 'bad-settings', /name=URL/],
  [['expected IP in URL for binding (https://:2380)'], 'bad-settings', /variable/],
  [['error verifying flags, error converting YAML to JSON: yaml: line 4: no key'], 'bad-settings', /EnvironmentFile/],
  [['flag provided but not defined: -peer-ca-file'], 'bad-settings', /--peer-trusted-ca-file/],
  [['panic: unaligned 64-bit atomic operation'], 'unknown', /64-bit build/],
  [['listen tcp 127.0.0.1:2379: bind: address already in use'], 'port-in-use', /overlap/],
  [['create wal error: unlinkat /srv/wal: device or resource busy'], 'bad-settings', /subdirectory/],
  [['unknown wal version in data dir /srv/ash'], 'bad-settings', /hidden files/],
  [['failed to purge snap file open /srv/ash/member/snap: no such file or directory'], 'directory-vanished', /cleaner/],
  [['cannot access data directory: mkdir ash.etcd: permission denied'], 'wrong-owner', /absolute path/],
  [['cannot access data directory: open /srv/ash/.touch: permission denied'], 'wrong-owner', /chown -R/],
  [['cannot access data directory: "/srv/ash" exist without desired file permission'], 'wrong-mode', /chmod 700/],
  [["recovering backend from snapshot error: snap: snapshot file doesn't exist"], 'data-damaged', /recover run/],
  [['read wal error (walpb: crc mismatch) and cannot be repaired'], 'data-damaged', /recover run/],
  [['cannot open database at /srv/ash/member/snap/db (cannot allocate memory)'], 'out-of-memory', /virtual memory/],
  [
    ['error validating peerURLs {PeerURLs:[http://localhost:2380]}: member count is unequal'],
    'wrong-join-settings',
    /member update/,
  ],
  [
    ['failed to resolve http://ash:2380 to match --initial-cluster=ash=http://birch:2380 ("a" != "b")'],
    'wrong-join-settings',
    /name=URL/,
  ],
  [
    ['no data-dir provided, using default data-dir ./ash.etcd', 'member a1 has already been bootstrapped'],
    'data-lost',
    /volume/,
  ],
  [['health check for peer b2 could not connect: proxyconnect tcp: EOF'], 'cut-off', /NO_PROXY/],
  [['health check for peer b2 could not connect: net/http: TLS handshake timeout'], 'cut-off', /MTU/],
  [['health check for peer b2 could not connect: EOF'], 'cut-off', /lacks the address/],
  [
    ['health check for peer b2 could not connect: dial tcp 127.0.0.1:2380: connection refused'],
    'member-down',
    /loopback/,
  ],
  [
    ['restarting member a1 in cluster c1 at commit index 0', 'publish error: etcdserver: request timed out'],
    'never-joined',
    /first start/,
  ],
  [
    ['receiving database snapshot [index:9, from b2]', 'publish error: etcdserver: request timed out'],
    'cannot-catch-up',
    /liveness probe/,
  ],
  [
    ['a1 is starting a new election at term 8', 'a1 [logterm: 1, index: 3] sent MsgVote request to b2 at term 9'],
    'majority-lost',
    /first one waits/,
  ],
  [['request cluster ID mismatch (got a1 want cdf818194e3a8c32)'], 'other-cluster', /keys that you need/],
  [
    ['Failed to dial 0.0.0.0:2379: remote error: tls: bad certificate; please retry.'],
    'certificate-wrong',
    /clientAuth/,
  ],
  [
    ['rejected connection from "192.0.2.2:50000" (error "remote error: tls: bad certificate")'],
    'certificate-wrong',
    /lacks the address/,
  ],
  [
    ['health check for peer b2 could not connect: x509: certificate is valid for ash, not birch'],
    'certificate-wrong',
    /copied/,
  ],
  [
    ['rejected connection from "192.0.2.2:50000" (tls: first record does not look like a TLS handshake)'],
    'tls-mismatch',
    /member update/,
  ],
  [['failed to revoke a1 ("auth: invalid auth token")'], 'credentials-refused', /jwt/],
  [['failed to parse jwt token: crypto/rsa: verification error'], 'credentials-refused', /same keys/],
  [['apply entries took too long [14.2ms for 1 entries]'], 'slow-disk', /nothing needs/],
  [
    ['request with result "range_response_count:9000 size:48000000" took too long (2s) to execute'],
    'overloaded',
    /pages/,
  ],
  [['etcdserver: too many requests'], 'overloaded', /defrag/],
];

describe('the reason in the log of an etcd server', () => {
  for (const [records, cause, advice] of REASONS)
    it(`decides the advice for ${records.join(', ')}`, async () => {
      const { diagnosis } = await explainText(records.map((text) => `Mar 01 12:00:00 ash etcd[7]: ${text}`).join('\n'));
      assert.equal(diagnosis?.cause, cause);
      assert.match(diagnosis.repair, advice);
    });
});
