// Lines that were composed for these tests, with invented names.
import assert from 'node:assert/strict';
import { explainText } from '../../../../helpers/log-stories.ts';

const explain = (...lines: string[]) => explainText(lines.join('\n'));

const probe = (error: string): string =>
  `2026-03-01 12:00:00.000000 W | rafthttp: health check for peer a1a1a1a1a1a1a1a1 could not connect: ${error}`;
const SILENT = probe('dial tcp 192.0.2.2:2380: i/o timeout');
const CLOCK =
  '2026-03-01 12:00:01.000000 W | rafthttp: the clock difference against peer b2b2b2b2b2b2b2b2 is too high [9s > 1s]';
const REMOVED =
  '2026-03-01 12:00:00.000000 W | rafthttp: rejected the stream from peer c3c3c3c3c3c3c3c3 since it was removed';
const NO_LEADER = '2026-03-01 12:00:00.000000 E | etcdserver: publish error: etcdserver: request timed out';

const CASES: readonly [name: string, lines: string[], cause: string, advice: RegExp][] = [
  ['a clock alone', [CLOCK], 'clock-skew', /chrony/],
  ['a clock and a silent peer', [SILENT, CLOCK], 'cut-off', /firewalls/],
  ['a removal and no leader', [REMOVED, NO_LEADER], 'member-removed', /leave the data as it is.*recover run/],
  ['a removal while voters are down', [REMOVED, SILENT, NO_LEADER], 'majority-lost', /Start the voters/],
  ['voters without names', [probe('dial tcp: lookup ash: no such host'), NO_LEADER], 'majority-lost', /DNS/],
  [
    'a used token',
    ['etcd: member "ash" has previously registered with discovery service'],
    'wrong-join-settings',
    /new token/,
  ],
  ['a wrong name', ['etcd: discovery failed: couldn\'t find local name "ash"'], 'wrong-join-settings', /^--name/],
  ['a broken list of free pages', ['etcd[7]: panic: invalid page allocation: 1'], 'data-damaged', /^Set its data/],
  ['contradicting member lists', ['etcd[7]: panic: removed all voters'], 'data-damaged', /leave the data as it is/],
  ['old learners', ['etcd[7]: membership: too many learner member in cluster'], 'wrong-version', /latest 3\.5/],
  ['a name to listen on', ['etcd[7]: expected IP in URL for binding (http://ash:2380)'], 'bad-settings', /0\.0\.0\.0/],
  ['a lost key', ['unable to transform key "/registry/secrets/ash/birch"'], 'encryption-key-missing', /old key/],
  [
    'old data under kubeadm',
    ['[ERROR DirAvailable--var-lib-etcd]: /srv/etcd is not empty'],
    'restore-target-exists',
    /move it aside/,
  ],
  [
    'an old term',
    ['WARNING: Connected to Etcd node with term 3. Old known term 8.'],
    'client-mistake',
    /restart Patroni/,
  ],
  [
    'a directory to restore',
    ['etcd: snapshot path must be a file, not a directory: /srv'],
    'bad-snapshot-file',
    /absolute path/,
  ],
];

describe('the log of etcd or of a program around it', () => {
  for (const [name, lines, cause, advice] of CASES)
    it(`gives the repair for ${name}`, async () => {
      const { diagnosis } = await explain(...lines);
      assert.equal(diagnosis?.cause, cause);
      assert.match(diagnosis.repair, advice);
    });

  it('quotes the last line of a server that ends without a word of trouble', async () => {
    const { diagnosis, errors } = await explain(
      'etcd: the moon is in the way',
      'etcd.service: Main process exited, code=exited, status=1/FAILURE',
      'Stopped etcd.',
    );
    assert.match(diagnosis?.evidence.at(-1) ?? '', /^line 1: .*the moon is in the way$/);
    assert.deepEqual(errors, []);
  });
});
