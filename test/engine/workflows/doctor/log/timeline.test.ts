// Logs that were composed for these tests, with invented names.
import assert from 'node:assert/strict';
import { PRODUCTS } from '../../../../../src/engine/products/index.ts';
import { Matcher } from '../../../../../src/engine/model/matcher.ts';
import { scanLastRun } from '../../../../../src/engine/workflows/doctor/log/last-run.ts';
import { Vocabulary } from '../../../../../src/engine/workflows/doctor/log/vocabulary.ts';
import { explainText } from '../../../../helpers/log-stories.ts';

const at = (seconds: number): string => new Date(Date.UTC(2026, 2, 1, 12) + seconds * 1000).toISOString();
const etcd = (seconds: number, level: string, msg: string, fields = {}): string =>
  JSON.stringify({ level, ts: at(seconds), msg, ...fields });
const hclog = (seconds: number, level: string, text: string): string => `${at(seconds)} [${level}] ${text}`;

const explain = (...lines: string[]) => explainText(lines.join('\n'));
const causeOf = async (...lines: string[]) => (await explain(...lines)).diagnosis?.cause;

const [PEER_A, PEER_B] = ['aaaa1111aaaa1111', 'bbbb2222bbbb2222'];
const elected = (seconds: number) => etcd(seconds, 'info', 'raft.node: 1 elected leader 2 at term 3');
const election = (seconds: number) => etcd(seconds, 'info', '1 is starting a new election at term 3');
const refused = (seconds: number, peer: string) =>
  etcd(seconds, 'warn', 'peer became inactive', {
    'peer-id': peer,
    error: 'dial tcp 192.0.2.2:2380: connection refused',
  });

describe('the timeline of a log', () => {
  it('closes the condition of the peer that is back, and keeps it as history', async () => {
    const back = etcd(30, 'info', 'peer became active', { 'peer-id': PEER_A });
    const { diagnosis, conditions } = await explain(elected(0), refused(10, PEER_A), refused(20, PEER_B), back);
    assert.deepEqual([diagnosis?.cause, diagnosis?.servers], ['member-down', [PEER_B]]);
    assert.deepEqual(
      conditions.map(({ peer, isOpen, since, overBy }) => [peer, isOpen, since, overBy]),
      [
        [PEER_B, true, '2026-03-01T12:00:20Z', null],
        [PEER_A, false, '2026-03-01T12:00:10Z', '2026-03-01T12:00:30Z'],
      ],
    );
  });

  it("puts a lost majority before any client's error", async () => {
    const outage = [refused(20, PEER_A), refused(20, PEER_B), election(22), election(24)];
    const handshake = { 'remote-addr': '192.0.2.99:40000', error: 'remote error: tls: bad certificate' };
    for (const ofClient of [
      (seconds: number) => etcd(seconds, 'warn', 'invalid auth token'),
      (seconds: number) => etcd(seconds, 'warn', 'rejected connection on client endpoint', handshake),
      (seconds: number) => etcd(seconds, 'warn', 'rejected connection', handshake),
      (seconds: number) => etcd(seconds, 'warn', 'failed to apply request', { error: 'etcdserver: no space' }),
    ])
      assert.equal(await causeOf(elected(0), ofClient(1), ...outage, ...[25, 26, 27].map(ofClient)), 'majority-lost');
  });

  it("explains a lost majority by a peer's certificate", async () => {
    const rejected = { 'remote-addr': '192.0.2.2:40000', error: 'x509: certificate has expired or is not yet valid' };
    const log = [refused(1, PEER_A), etcd(2, 'warn', 'rejected connection', rejected), election(3)];
    assert.equal(await causeOf(...log), 'certificate-expired');
  });

  it('keeps an alarm open through an election and a restart', async () => {
    const log = [etcd(0, 'warn', 'alarm raised', { alarm: 'NOSPACE' }), etcd(900, 'info', 'Running: '), elected(901)];
    assert.equal(await causeOf(...log), 'quota-full');
    assert.equal(await causeOf(...log, etcd(902, 'warn', 'alarm disarmed', { alarm: 'NOSPACE' })), undefined);
  });

  it('lets a message fade that a lasting fault would repeat, but not a change of state', async () => {
    const later = hclog(3 * 3600, 'INFO', 'nomad.raft: snapshot complete up to: index=8192');
    assert.equal(await causeOf(hclog(0, 'ERROR', 'worker: error="No cluster leader"'), later), undefined);
    assert.equal(await causeOf(hclog(0, 'INFO', 'core: vault is sealed'), later), 'sealed');
  });

  it('does not take a late failure of a vote for an outage', async () => {
    const late = hclog(
      9,
      'ERROR',
      'nomad.raft: failed to make requestVote RPC: error="dial tcp 192.0.2.2:4647: i/o timeout"',
    );
    assert.equal(await causeOf(hclog(0, 'INFO', 'nomad: cluster leadership acquired'), late), undefined);
  });

  it('calls a member cut off if another one keeps its leader', async () => {
    const other = [elected(0), etcd(100, 'info', 'finished scheduled compaction')].map(
      (line) => `[pod/b/etcd] ${line}`,
    );
    const alone = [10, 50, 100].map((seconds) => `[pod/a/etcd] ${election(seconds)}`);
    assert.deepEqual([await causeOf(...alone), await causeOf(...alone, ...other)], ['majority-lost', 'cut-off']);
  });

  it("does not let one member's start close the fatal error of another", async () => {
    const ended = `Mar 01 12:00:00 alpha etcd[1]: ${etcd(0, 'fatal', 'walpb: crc mismatch')}`;
    const serves = (host: string) => `Mar 01 12:05:00 ${host} etcd[2]: ${elected(300)}`;
    assert.deepEqual((await explain(ended, serves('beta'))).diagnosis?.servers, ['alpha']);
    assert.equal(await causeOf(ended, serves('alpha')), undefined);
  });

  it('orders a journal across the turn of the year', async () => {
    const log = [
      'Dec 31 23:59:50 a etcd[1]: is starting a new election',
      'Jan 01 00:00:05 a etcd[1]: elected leader 2',
    ];
    assert.deepEqual([await causeOf(...log), await causeOf(...log.toReversed())], [undefined, undefined]);
  });

  it('believes the last of two failed starts', async () => {
    const start = (seconds: number) => etcd(seconds, 'info', 'Running: ');
    const first = etcd(1, 'fatal', 'discovery failed', { error: 'bind: address already in use' });
    assert.equal(await causeOf(start(0), first, start(9)), 'port-in-use');
    assert.equal(await causeOf(start(0), first, start(9), etcd(10, 'fatal', 'the moon is in the way')), 'unknown');
  });
});

describe('the errors in a log', () => {
  it('quotes an unexplained error whole, once, and makes no diagnosis of it', async () => {
    const error = (seconds: number) => [
      hclog(seconds, 'ERROR', `core: sync ${seconds} went wrong:`),
      '  error=',
      '  | first',
      '  | second',
    ];
    const { diagnosis, errors } = await explain(...error(1), ...error(2));
    assert.equal(diagnosis, null);
    assert.deepEqual(
      errors.map(({ line, count, lineNumber }) => [line, count, lineNumber]),
      [[`${at(2)} [ERROR] core: sync 2 went wrong: error= first second`, 2, 5]],
    );
  });

  for (const [form, line] of Object.entries({
    zap: etcd(0, 'fatal', 'the moon is in the way'),
    capnslog: '2026-03-01 12:00:00.000000 C | etcdmain: the moon is in the way',
    logrus: 'time="2026-03-01T12:00:00Z" level=fatal msg="the moon is in the way"',
    klog: 'F0301 12:00:00.000000       1 main.go:9] the moon is in the way',
    Go: 'panic: the moon is in the way\n\ngoroutine 1 [running]:\nmain.main()\n\tmain.go:9',
  }))
    it(`calls a fatal error of ${form} unknown`, async () => {
      const { diagnosis } = await explain(line);
      assert.equal(diagnosis?.cause, 'unknown');
      assert.match(diagnosis.evidence[0]!, /the moon is in the way"?$/);
    });

  for (const [cause, ...lines] of [
    ['seal-unavailable', 'Error parsing Seal configuration: dial tcp 192.0.2.9:8200: connect: no route to host'],
    [
      'audit-blocked',
      hclog(0, 'ERROR', 'core: failed to audit request:'),
      '  | write /logs/a: no space left on device',
    ],
    ['key-unreadable', 'Error initializing listener: error loading TLS cert: open /tls/a.key: permission denied'],
    ['start-failed', 'Error initializing storage of type raft: failed to open bolt file: something new'],
    ['not-mounted', 'Error initializing storage of type raft: open /srv/vault/node-id: no such file or directory'],
    ['metadata-damaged', hclog(0, 'ERROR', 'agent: error reading server metadata: unexpected end of JSON input')],
    ['address-changed', `time="${at(0)}" level=info msg="this server is a not a member of the etcd cluster. Found []"`],
    ['quota-full', 'https://a:2379 is unhealthy: failed to commit proposal: Active Alarm(s): NOSPACE'],
    ['sealed', 'Initialized        true', 'Sealed             true'],
    ['never-joined', 'Initialized        false', 'Sealed             true'],
    [
      'unreachable',
      `time="${at(0)}" level=info msg="Error while dialing dial tcp 127.0.0.1:2379: connect: connection refused"`,
      `time="${at(1)}" level=info msg="Failed to test data store connection: context deadline exceeded"`,
    ],
    ['majority-lost', 'etcd 12:00:00.00 WARN  ==> Cluster not responding!'],
    [
      'wrong-api',
      '2026-03-01 12:00:00,000 ERROR: Failed to get list of machines from http://a:2379/v2: 404 page not found',
    ],
    [
      'unreachable',
      'W0301 12:00:00.000000 1 a.go:1] Error while dialing: dial tcp 192.0.2.1:2379: connect: connection refused',
    ],
    [
      'credentials-refused',
      'Error reading a: Error making API request.',
      '',
      'URL: GET /v1/a',
      'Code: 403. Errors:',
      '',
      '* permission denied',
    ],
  ])
    it(`finds ${cause} in: ${lines[0]!.slice(0, 70)}`, async () => assert.equal(await causeOf(...lines), cause));

  it('advises to give up data only if the record proves the cause', async () => {
    const repairOf = async (line: string) => (await explain(line)).diagnosis!.repair;
    assert.match(await repairOf('walpb: crc mismatch'), /^Check .* recover run replaces the member/);
    for (const line of [
      'panic: log not found',
      'member 1 has already been bootstrapped',
      'not part of stable configuration',
    ])
      assert.match(await repairOf(line), /^The log does not prove this cause, so leave the data as it is/);
  });

  it("neither quotes systemd's verdict, nor takes the lines of a host's own log for wrapped", () => {
    const log = ['Starting etcd.service - etcd, a highly-available key value store...', 'the script has failed'];
    const { errors } = scanLastRun([...log, 'Failed to start etcd.service - etcd.'].join('\n'), null, 'stopped');
    assert.deepEqual(
      errors.map(({ line }) => line),
      ['the script has failed'],
    );
  });

  it('does not join lines whose times were cut off', () => {
    const log = [
      'rafthttp: failed to do something that no table of messages has ever heard of',
      'mvcc: failed as well',
    ];
    assert.deepEqual(
      scanLastRun(log.join('\n'), null, 'stopped').errors.map(({ line }) => line),
      log.toReversed(),
    );
  });

  it('counts the lines that a pager has cut', async () => {
    const cut = (seconds: number) => `${`Mar 01 12:00:0${seconds} alpha etcd[1]: ${elected(seconds)}`.slice(0, 79)}>`;
    assert.deepEqual([(await explain(cut(1), cut(2))).cutLines, (await explain(elected(1))).cutLines], [2, 0]);
  });

  it('gives the diagnosis of a host whole records, peers and unexplained errors', async () => {
    const rules = await PRODUCTS.find(({ name }) => name === 'consul')!.health.loadLogRules!();
    const stray = '==> failed to parse /etc/consul.d/stray.json: 1 error occurred:\n\t* invalid config key colour';
    assert.match(scanLastRun(stray, rules, 'stopped').sightings[0]!.line, /stray\.json: .* invalid config key colour$/);
    const log = [
      hclog(
        0,
        'ERROR',
        'agent.server.raft: failed to heartbeat to: peer=192.0.2.2:8300 error="dial tcp 192.0.2.2:8300: i/o timeout"',
      ),
      hclog(1, 'ERROR', 'agent: the moon is in the way'),
    ];
    const { sightings, errors, hasFailed } = scanLastRun(log.join('\n'), rules, 'listening');
    assert.deepEqual(
      [sightings[0]?.peer, errors.map(({ line }) => line), hasFailed],
      ['192.0.2.2:8300', [log[1]], false],
    );
  });
});

describe('the tables of log messages', () => {
  it('have no message that another one hides', async () => {
    const vocabulary = new Vocabulary(
      await Promise.all(PRODUCTS.flatMap(({ health }) => health.loadLogRules?.() ?? [])),
    );
    const hidden = vocabulary.messages
      .slice(0, -1)
      .filter((message) => vocabulary.interpret({ text: message.text, level: null }).message !== message);
    assert.deepEqual(
      hidden.map(({ text }) => text),
      [],
    );
  });

  it('are matched as a plain search would match them', () => {
    let state = 1;
    const draw = (length: number, letters: string): string =>
      Array.from({ length }, () => letters[(state = (state * 48_271) % 2_147_483_647) % letters.length]).join('');
    const patterns = Array.from({ length: 60 }, (_, nth) => ({
      text: `${draw(2 + (nth % 3), 'abc')}${nth % 2 ? '…' : ''}${draw(2, 'abc')}`,
    }));
    const matcher = new Matcher(patterns);
    for (let round = 0; round < 500; round += 1) {
      const text = draw(30, 'abcABx ');
      const expected = patterns.filter((each) =>
        new RegExp(each.text.replace('…', '.*'), 'i').test(text.replaceAll(' ', '')),
      );
      assert.deepEqual(new Set(matcher.find(text)), new Set(expected), text);
    }
  });
});
