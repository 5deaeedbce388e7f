import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { identifyCheck } from '../../src/engine/workflows/repository/attempts/failed-checks.ts';
import { ensureBuilt, ROOT, runCli, runJson } from '../helpers/cli.ts';
import { programMissing, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('a backup repository', () => {
  let cwd: string;
  before(ensureBuilt);
  beforeEach(() => (cwd = temporaryDirectory('raft-inspector-repository-')));
  afterEach(() => fs.rmSync(cwd, { recursive: true }));

  it('of format 1 restores the keys of its snapshot and of its log', () => {
    spawnSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/format-1.tar.gz')], { cwd });
    assert.equal(runCli(['snapshot', 'verify', '--repo', 'repo'], { cwd }).code, 0);
    assert.equal(runCli(['snapshot', 'restore', '--repo', 'repo', '--into', 'new', '--execute'], { cwd }).code, 0);
    const { keys } = runJson<{ keys: { key: string }[] }>(['inspect', 'keys', 'new'], { cwd }).envelope.data;
    assert.deepEqual(
      keys.map(({ key }) => key),
      ['in-log', 'in-snapshot'],
    );
  });

  it('of format 2 has both of its timelines, with the keys of its joined segments', () => {
    spawnSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/format-2.tar.gz')], { cwd });
    assert.equal(runCli(['snapshot', 'verify', '--repo', 'repo'], { cwd }).code, 0);
    const countKeys = (...words: string[]): number =>
      runJson<any>(['inspect', 'keys', '--repo', 'repo', ...words], { cwd }).envelope.data.keys.length;
    assert.deepEqual([countKeys('--timeline', '1'), countKeys()], [300, 102]);
  });

  for (const [archive, keys] of [
    ['format-3', 265],
    ['format-3-directory', 263],
  ] as const)
    it(`has the keys of its joined and of its recent segments: ${archive}`, () => {
      spawnSync('tar', ['xzf', path.join(ROOT, `fixtures/repository/${archive}.tar.gz`)], { cwd });
      const repo = ['--repo', 'repo', '--identity', 'test-key.txt'];
      assert.equal(runCli(['snapshot', 'verify', ...repo], { cwd }).code, 0);
      assert.equal(runJson<any>(['inspect', 'keys', ...repo], { cwd }).envelope.data.keys.length, keys);
    });

  const PROVEN = ['snapshot-verification pass', 'snapshot-rehearsal pass'];
  for (const [name, history] of Object.entries({
    '0.2.0': [],
    '0.3.0': [],
    '0.4.0': ['snapshot-rehearsal pass'],
    '0.5.0': PROVEN,
    '0.5.0-encrypted': PROVEN,
  }))
    it(`of release ${name} has all its keys and its history`, () => {
      const archive = path.join(ROOT, 'fixtures/repository/releases.tar.gz');
      spawnSync('tar', ['xzf', archive, name, 'test-key.txt'], { cwd });
      const run = (...words: string[]) => runJson<any>([...words, '--repo', name], { cwd }).envelope;
      assert.deepEqual(
        run('drill', 'history').data.runs.map(({ scenario, verdict }: any) => `${scenario} ${verdict}`),
        history,
      );
      const { data, findings } = run('inspect', 'keys', '--identity', 'test-key.txt');
      assert.deepEqual([data.keys.length, findings], [507, []]);
    });

  it('is not pruned to a period with a bare m, and says what stays with each period that is offered', () => {
    spawnSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/format-2.tar.gz')], { cwd });
    const prune = ['snapshot', 'prune', '--repo', 'repo', '--keep-within'];
    const refused = runJson([...prune, '6m', '--execute'], { cwd });
    assert.equal(refused.code, 2);
    assert.equal(refused.envelope.error?.hint, 'Write 6mo for months, or 6min for minutes');
    assert.match(runCli([...prune, '6mo'], { cwd }).stdout, /the last 186 d; the oldest time that stays is \d{4}-/);
    const [next = ''] = runJson([...prune, '6min'], { cwd }).envelope.next;
    assert.match(next, /--keep-within 6min --execute$/);
    assert.match(
      runCli(next.split(' ').slice(1), { cwd }).stdout,
      /^DONE[^]*the last 6 min; the oldest time that stays/,
    );
  });

  it('still knows its failed check and what its backups omit', () => {
    spawnSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/failed-checks.tar.gz')], { cwd });
    const { code, envelope } = runJson<any>(['doctor', '--repo', 'repo'], { cwd });
    const detail = (name: string) => envelope.data.protection.checks.find((each: any) => each.name === name).detail;
    assert.equal(code, 3);
    assert.deepEqual(detail('restore').match(/The check \w+/g), [`The check ${identifyCheck('false')}`]);
    assert.match(detail('coverage'), /keys of the v2 API/);
  });

  it('is never proven by an empty check', () => {
    for (const words of ['snapshot rehearse', 'snapshot follow', 'drill run restore']) {
      const { code, stderr } = runCli([...words.split(' '), '--repo', 'repo', '--check', ' '], { cwd });
      assert.deepEqual([code, /--check: the command is empty/.test(stderr)], [2, true], stderr);
    }
  });

  const WRITTEN_BY_FORMAT_1 = {
    pruned: { ranges: ['1: 7-10'], rules: [] },
    'clock-ahead': { ranges: ['1: 11-14', '1: 10-10'], rules: ['time-in-future'] },
    restored: { ranges: ['2: 5-5', '1: 26-26', '1: 14-24'], rules: [] },
    emptied: { ranges: ['2: 5-6', '1: 4-24'], rules: [] },
    lagging: { ranges: ['1: 9-38'], rules: ['snapshot-unplaced'] },
  };
  for (const [repo, expected] of Object.entries(WRITTEN_BY_FORMAT_1))
    it(`of format 1 is put in order without its clocks, and keeps its newest state in a prune: ${repo}`, () => {
      spawnSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/format-1-etcd.tar.gz')], { cwd });
      const verify = () => {
        const { code, envelope } = runJson<any>(['snapshot', 'verify', '--repo', repo], { cwd });
        assert.equal(code, 0);
        const ranges = envelope.data.ranges.map(
          (each: any) => `${each.timeline}: ${each.firstIndex}-${each.lastIndex}`,
        );
        return { ranges, rules: envelope.findings.map(({ rule }) => rule) };
      };
      assert.deepEqual(verify(), expected);
      assert.equal(runCli(['snapshot', 'prune', '--repo', repo, '--keep', '1', '--execute'], { cwd }).code, 0);
      assert.equal(verify().ranges[0].slice(3), expected.ranges[0]!.slice(3));
    });

  function assertFiring(series: Record<string, string>, firing: string[], time = '5m'): void {
    const expr = 'count by (alertname, repository) (max_over_time(ALERTS{alertstate="firing"}[5m]))';
    const test = {
      interval: '1m',
      input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
      promql_expr_test: [{ expr, eval_time: time, exp_samples: firing.map((labels) => ({ labels, value: 1 })) }],
    };
    const rules = path.join(ROOT, 'deploy/prometheus/backup-alerts.yml');
    fs.writeFileSync(path.join(cwd, 'test.yml'), JSON.stringify({ rule_files: [rules], tests: [test] }));
    const ran = spawnSync('promtool', ['test', 'rules', 'test.yml'], { cwd, encoding: 'utf8' });
    assert.equal(ran.status, 0, ran.stdout + ran.stderr);
  }

  it('raises an alert when all its shippers are behind, restarting or gone, and not for a standby', function () {
    skipWithout(this, programMissing('promtool', '--version'));
    const series = {
      'raft_backup_lag_seconds{repository="well",instance="active"}': '1x10',
      'raft_backup_lag_seconds{repository="well",instance="standby"}': '1.8e9x10',
      'raft_backup_lag_seconds{repository="behind"}': '0+60x10',
      'raft_backup_lag_seconds{repository="restarting"}': '1 stale 1.8e9 stale 1.8e9 stale',
      'raft_backup_lag_seconds{repository="restarted once"}': '1 1.8e9 1 1 1 1',
      'raft_backup_active{repository="well"}': '1x10',
      'raft_backup_active{repository="gone"}': '1 1 stale',
    };
    assertFiring(series, [
      '{alertname="RaftBackupBehind",repository="behind"}',
      '{alertname="RaftBackupBehind",repository="restarting"}',
      '{alertname="RaftBackupShipperMissing",repository="gone"}',
    ]);
    assertFiring({ up: '0x10' }, ['{alertname="RaftBackupNeverSeen"}']);
  });

  it('raises an alert for damage that stays and for a late reading back, and not for a standby', function () {
    skipWithout(this, programMissing('promtool', '--version'));
    const readBack = (repository: string, times: string, limit: number) => ({
      [`raft_backup_read_back_timestamp_seconds{repository="${repository}"}`]: times,
      [`raft_backup_read_back_limit_seconds{repository="${repository}"}`]: `${limit}x30`,
    });
    const series = {
      'raft_backup_active{repository="healed"}': '1x30',
      'raft_backup_newest_damaged{repository="healed"}': '0x25 1 1 0 0 0',
      'raft_backup_newest_damaged{repository="damaged"}': '1x30',
      'raft_backup_damaged_objects{repository="lossy"}': '2x30',
      'raft_backup_partial{repository="v2"}': '1x30',
      ...readBack('on time', '0+60x30', 720),
      ...readBack('late', '1x30', 720),
      ...readBack('standby', '0x30', 0),
    };
    const firing = [
      '{alertname="RaftBackupDamaged",repository="damaged"}',
      '{alertname="RaftBackupObjectsLost",repository="lossy"}',
      '{alertname="RaftBackupPartial",repository="v2"}',
      '{alertname="RaftBackupNotReadBack",repository="late"}',
    ];
    assertFiring(series, firing, '30m');
  });

  it('raises an alert for a failed or overdue task, and not for the age of snapshots that are on time', function () {
    skipWithout(this, programMissing('promtool', '--version'));
    const snapshotsOnly = (repository: string, period: number) => ({
      [`raft_backup_lag_seconds{repository="${repository}"}`]: '0+60x120',
      [`raft_backup_snapshots_only{repository="${repository}"}`]: '1x120',
      [`raft_backup_task_period_seconds{repository="${repository}",task="snapshot"}`]: `${period}x120`,
      [`raft_backup_task_success_timestamp_seconds{repository="${repository}",task="snapshot"}`]: '0x120',
    });
    const series = {
      ...snapshotsOnly('daily', 86_400),
      ...snapshotsOnly('stopped', 600),
      'raft_backup_active{repository="daily"}': '1x120',
      'raft_backup_task_failed{repository="daily",task="prune"}': '0x115 1 1 0 0 0',
      'raft_backup_task_failed{repository="unproven",task="rehearsal"}': '1x120',
      'raft_backup_token_in_danger{repository="expiring"}': '1x120',
    };
    const firing = [
      '{alertname="RaftBackupSnapshotsStopped",repository="stopped"}',
      '{alertname="RaftBackupTaskOverdue",repository="stopped"}',
      '{alertname="RaftBackupTaskFailed",repository="unproven"}',
      '{alertname="RaftBackupTokenInDanger",repository="expiring"}',
    ];
    assertFiring(series, firing, '2h');
  });

  it('raises an alert for a voter that stays down and a lost margin, and not for a slow rolling restart', function () {
    skipWithout(this, programMissing('promtool', '--version'));
    const cluster = (repository: string, voters: string, margin: string, ...members: string[]) => ({
      [`raft_inspector_voters{repository="${repository}"}`]: voters,
      [`raft_inspector_failures_tolerated{repository="${repository}"}`]: margin,
      ...Object.fromEntries(
        members.map((up, n) => [`raft_inspector_member_up{repository="${repository}",role="voter",name="${n}"}`, up]),
      ),
    });
    const series = {
      'raft_backup_active{repository="one"}': '1x30',
      ...cluster('one', '1x30', '0x30', '1x30'),
      // Each member takes three minutes, so there is no margin for nine.
      ...cluster('rolling', '3x30', '1x19 0x8 1 1', '1x19 0x2 1x7', '1x22 0x2 1x4', '1x25 0x2 1 1'),
      ...cluster('three', '3x30', '1x19 0x10', '1x19 0x10'),
      ...cluster('five', '5x30', '2x19 1x10', '1x19 0x10'),
      ...cluster('cleaned', '3x19 2x10', '1x19 0x10', '1x19 stale'),
      ...cluster('replaced', '3x19 4 4 3x8', '1x30'),
    };
    const firing = [
      '{alertname="RaftClusterVoterDown",repository="three"}',
      '{alertname="RaftClusterMarginLost",repository="three"}',
      '{alertname="RaftClusterVoterDown",repository="five"}',
      '{alertname="RaftClusterVoterRemoved",repository="cleaned"}',
      '{alertname="RaftClusterMarginLost",repository="cleaned"}',
    ];
    assertFiring(series, firing, '30m');
  });

  it('raises an alert at the limits of doctor, and for shippers that have never answered', function () {
    skipWithout(this, programMissing('promtool', '--version'));
    const limits = (repository: string, days: number, bytes: number) => ({
      [`raft_inspector_certificate_expiry_timestamp_seconds{repository="${repository}"}`]: `${days * 86_400}x10`,
      [`raft_inspector_member_database_bytes{repository="${repository}"}`]: `${bytes}x10`,
      [`raft_inspector_member_database_quota_bytes{repository="${repository}"}`]: '100x10',
    });
    const series = {
      ...limits('well', 31, 69),
      ...limits('near', 29, 70),
      'raft_backup_active{repository="well",job="raft-backup",instance="a"}': '1x10',
      'up{job="raft-backup",instance="a",repository="well"}': '1x10',
      'up{job="raft-backup",instance="b",repository="closed"}': '0x10',
      'up{job="raft-backup",instance="c",repository="other program"}': '1x10',
      'up{job="node",instance="d"}': '0x10',
      'raft_backup_unit_active{unit="raft-protect@new.service"}': '0x10',
      'raft_inspector_health_known{repository="blind"}': '0x10',
      'raft_inspector_health_known{repository="well",instance="a"}': '1x10',
      'raft_inspector_health_known{repository="well",instance="cut off"}': '0x10',
    };
    const firing = [
      '{alertname="RaftClusterCertificateExpiring",repository="near"}',
      '{alertname="RaftClusterDatabaseNearQuota",repository="near"}',
      '{alertname="RaftBackupTargetDown",repository="closed"}',
      '{alertname="RaftBackupTargetDown",repository="other program"}',
      '{alertname="RaftBackupUnitDown"}',
      '{alertname="RaftClusterHealthUnknown",repository="blind"}',
    ];
    assertFiring(series, firing, '10m');
  });
});
