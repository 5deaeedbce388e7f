// Lines that were composed for these tests, with invented names.
import assert from 'node:assert/strict';
import { DATA_DAMAGED, DATA_LOST, MEMBER_REMOVED } from '../../../../../src/engine/model/causes.ts';
import { PRODUCTS } from '../../../../../src/engine/products/index.ts';
import { explainText } from '../../../../helpers/log-stories.ts';

const explain = (...lines: string[]) => explainText(lines.join('\n'));

const BIND = 'etcd[7]: listen tcp 192.0.2.9:2380: bind: cannot assign requested address';
const VOTE = '[ERROR] nomad.raft: failed to make requestVote RPC: error="dial tcp 127.0.0.1:4647: connection refused"';
const candidateAt = (address: string): string =>
  `[INFO] nomad.raft: entering candidate state: node="Node at ${address}"`;
const handshake = (called: string): string =>
  `grpc: failed to connect to {https://${called}:2379 0}: x509: certificate is valid for ash, birch, not cedar`;

const CASES: readonly [name: string, lines: string[], cause: string, advice: RegExp][] = [
  ['an address that a new server lacks', [BIND], 'bad-settings', /0\.0\.0\.0/],
  [
    'an address that a member has lost',
    ['etcd[7]: already initialized as member', BIND],
    'address-changed',
    /member update/,
  ],
  ['a voter at a loopback address', [candidateAt('192.0.2.1:4647'), VOTE], 'advertises-loopback', /set advertise/],
  ['servers that share a host', [candidateAt('127.0.0.1:5647'), VOTE], 'majority-lost', /^Start the voters/],
  [
    'a silent peer',
    ['[ERROR] storage.raft: failed to heartbeat to: peer=192.0.2.2:8201 error="no route to host"'],
    'host-unreachable',
    /If it is off.*cluster_addr.*firewalls/,
  ],
  ['an unknown region', ['[WARN] nomad.rpc: no path found to region: region=north'], 'wrong-region', /Set region/],
  ['a name that a certificate lacks', [handshake('cedar')], 'certificate-wrong', /reissue/],
  ['a client that checks the wrong name', [handshake('birch')], 'certificate-wrong', /^Upgrade the client/],
  [
    'a missing client certificate',
    ['dial https://ash:2379: remote error: tls: certificate required'],
    'certificate-wrong',
    /--etcd-certfile/,
  ],
  [
    'the certificate of an unknown product',
    ['x509: certificate signed by unknown authority'],
    'certificate-wrong',
    /its setting for the CA file/,
  ],
  [
    'a missing agent token',
    ['[WARN] agent.anti_entropy: update blocked by ACLs'],
    'credentials-refused',
    /acl\.tokens\.agent/,
  ],
  ['a needless password', ['Error: etcdserver: authentication is not enabled'], 'client-mistake', /Leave out --user/],
  ['an unknown error of a command', ['Error: the moon is in the way'], 'unknown', /does not show that a server/],
  ['a failing disk', ['[ERROR] storage.raft: could not write: error="input/output error"'], 'disk-error', /volume/],
];

describe('the reading of a logged message', () => {
  for (const [name, lines, cause, advice] of CASES)
    it(`names the repair for ${name}`, async () => {
      const { diagnosis } = await explain(...lines);
      assert.equal(diagnosis?.cause, cause);
      assert.match(diagnosis.repair, advice);
    });

  it('advises no other way to replace a member than recover run, which is the next command', async () => {
    const tables = await Promise.all(PRODUCTS.flatMap(({ health }) => health.loadLogRules?.() ?? []));
    for (const { of, causes = of, repair = '' } of tables.flatMap(({ readings = [] }) => readings))
      if ([DATA_DAMAGED, DATA_LOST, MEMBER_REMOVED].includes(causes[0]!))
        assert.doesNotMatch(repair, /etcdctl member (?:add|remove)|remove-peer|recover (?:plan|apply)/);
  });

  it('quotes neither the bytes of a request nor all of a long record', async () => {
    const bytes = await explain(`panic: failed to apply request: []byte{${'0x83, '.repeat(300)}0x1}`);
    assert.deepEqual(bytes.diagnosis?.evidence, ['line 1: panic: failed to apply request: []byte{…}']);
    const [before, after] = ['word '.repeat(100), 'more '.repeat(100)];
    const { diagnosis } = await explain(`[ERROR] agent: ${before}No private IPv4 address found ${after}`);
    assert.match(diagnosis!.repair, /^Set bind_addr/);
    assert.ok(diagnosis!.evidence[0]!.length < 620);
  });

  it('puts the slowness of the logging host before peers that time out, and not before peers that refuse', async () => {
    const repair = async (error: string) => {
      const call = `etcd[7]: health check for peer 1a2b could not connect: dial tcp 192.0.2.2:2380: ${error}`;
      const { diagnosis } = await explain('etcd[7]: slow fdatasync took 9s', call, 'etcd[7]: etcdserver: no leader');
      assert.equal(diagnosis?.cause, 'majority-lost');
      return diagnosis.repair;
    };
    assert.match(await repair('i/o timeout'), /^Check the disk and the load .* If they remain: Start/);
    assert.match(await repair('connect: connection refused'), /^Start/);
  });

  it('does not call a Vault sealed that has failed to start', async () => {
    const { conditions } = await explain(
      'Error initializing storage of type raft: no space left on device',
      '2026-03-01T12:00:00.000Z [INFO]  proxy environment: http_proxy=""',
    );
    assert.deepEqual(
      conditions.map(({ cause }) => cause),
      ['disk-full'],
    );
  });

  it('takes neither a level for a member nor a closing bracket for the mark of a pager', async () => {
    const line = 'E | rafthttp: failed to find member <first member> in cluster <our cluster>';
    const { conditions, cutLines } = await explain(line, line);
    assert.deepEqual([conditions.map(({ member }) => member), cutLines], [[null], 0]);
  });

  it('does not list a caution as an error', async () => {
    const { errors } = await explain(
      'etcd 12:00:00.10 WARN  ==> This is set. For safety, do not use it',
      'Error: etcdserver: member not found',
    );
    assert.deepEqual(errors, []);
  });

  it('does not join the line after the longest to it', async () => {
    const longest = '[ERROR] client.rpc: a request to one of the servers has failed: error="No path to region"';
    const { diagnosis } = await explain(longest, '[INFO] client: waiting');
    assert.deepEqual(diagnosis?.evidence, [`line 1: ${longest}`]);
  });
});
