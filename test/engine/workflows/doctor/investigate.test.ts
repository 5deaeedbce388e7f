import assert from 'node:assert/strict';
import { doctorAnswer } from '../../../../src/cli/render/doctor-hosts.ts';
import { createStyle } from '../../../../src/cli/render/style.ts';
import { unknown } from '../../../../src/engine/cluster/fact.ts';
import { clusterChecks } from '../../../../src/engine/live/cluster-checks.ts';
import { endpointState } from '../../../../src/engine/live/endpoint-state.ts';
import { type LiveMember, memberOf } from '../../../../src/engine/live/member-list.ts';
import { formatCommand } from '../../../../src/engine/model/command.ts';
import { type DoctorCheck, unread, wrong } from '../../../../src/engine/model/doctor-check.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import { MACHINE_ABILITIES } from '../../../../src/engine/sites/abilities.ts';
import { buildReport } from '../../../../src/engine/workflows/doctor/cluster/examine.ts';
import { investigate } from '../../../../src/engine/workflows/doctor/diagnose/investigate.ts';
import { judgeFileSystem } from '../../../../src/engine/workflows/doctor/host/disk.ts';
import { withSetAside } from '../../../../src/engine/workflows/doctor/host/set-aside.ts';
import { planUpgrade } from '../../../../src/engine/workflows/upgrade/upgrade-plan.ts';
import { describeUpgrade } from '../../../../src/engine/workflows/upgrade/upgrade-record.ts';
import { down, listOf, member } from '../../../helpers/fake-live-cluster.ts';

const STYLE = createStyle({ width: 200, terminal: false, verbose: false, colour: false });
const at = (n: number) => ({ addresses: [`10.0.0.${n}:2380`] });
const up = (...numbers: number[]) => numbers.map((n) => member(`n${n}`, at(n)));
const REPLACED = {
  command: 'member replace',
  args: ['n3', 'n4'],
  leaving: [['n3']],
  members: ['n1', 'n2', 'n3'],
  voters: 3,
  isOpen: false,
};

type Described = { state?: 'off' | 'stopped'; checks?: DoctorCheck[] };

/** `doctor` on hosts that are described by hand. Each has the name of its member. */
async function doctor(
  kind: string,
  members: LiveMember[],
  described: Record<string, Described>,
  record?: object,
  upgrade?: object,
) {
  const list = listOf(members);
  const hostFindings = Object.entries(described).map(([host, { state, checks = [] }]) => ({
    host,
    member: memberOf(list, host),
    server:
      state === 'off'
        ? null
        : { isRunning: !state, state: state ? null : endpointState('', { state: 'serving' }), lastRun: null },
    obstacle: state === 'off' ? 'unreachable' : null,
    checks: state === 'off' ? [{ ...unread('host', 'it does not answer'), fix: 'Check that it is on' }] : checks,
    isBlank: state === 'stopped',
    brokenLinks: [],
    data: null,
    site: null,
    restart: null,
    unseal: null,
  }));
  const reports = hostFindings.map(({ host, checks }) => ({ host, checks, kind, dataDir: null, pid: null }));
  const named = reports.map(({ host }) => ({ name: host, target: host, abilities: MACHINE_ABILITIES }));
  const hosts = {
    named,
    servers: named
      .filter(({ name }) => described[name]?.state !== 'off')
      .map((host) => ({ host, product: productNamed(kind) })),
    finish: async () => ({ hostFindings, reports, situation: unknown('it was not judged') }),
  };
  const seen = {
    list,
    checks: [...clusterChecks(list), ...(upgrade ? [wrong('version', 'mixed', 'upgrade run --to 0.2.0')] : [])],
    cures: [],
  };
  const found = await investigate(seen, {
    hosts: hosts as never,
    kind: kind as never,
    connection: { profile: 'prod' },
    execute: null,
    overrides: [],
    readRecords: async () => ({ found: { member: record, upgrade }, places: [] }) as never,
  });
  const { screen, findings = [], data } = doctorAnswer(buildReport(kind, seen, found, false), found.next);
  const errors = findings.filter(({ severity }) => severity === 'error').map(({ rule }) => rule);
  return { data, errors, text: [...screen(STYLE)].join('\n'), next: found.next.map(formatCommand) };
}

describe('doctor with a list of hosts', () => {
  const THREE = { n1: {}, n2: {}, n3: {} };

  for (const kind of ['etcd', 'consul', 'nomad', 'vault']) {
    it(`calls ${kind} healthy only if it has examined every member`, async () => {
      assert.match((await doctor(kind, up(1, 2, 3), THREE)).text, /^HEALTHY +no check failed +\w/);
      const { text, data, errors } = await doctor(kind, up(1, 2, 3, 4, 5), THREE);
      assert.match(text, /^WARNING +no check failed, 1 warning; 2 members not examined/);
      assert.match(text, /warn +hosts +2 of 5 members are not examined.*: n4 and n5/);
      assert.deepEqual([data.unexamined, errors], [['n4', 'n5'], []]);
    });

    it(`does not bring back a host of ${kind} whose member was removed on purpose`, async () => {
      const members = [...up(1, 4, 5, 6), down('n2', at(2))];
      const { data, next, text } = await doctor(
        kind,
        members,
        { n1: {}, n2: { state: 'off' }, n3: { state: 'off' } },
        REPLACED,
      );
      assert.deepEqual([data.diagnosis?.cause, data.diagnosis?.servers], ['host-unreachable', ['n2']]);
      assert.deepEqual(next, ['raft-inspector recover run --profile prod --host n1,n2,10.0.0.4,10.0.0.5,10.0.0.6']);
      assert.match(text, /^n3 +not checked\n.*\n +Its member was removed on purpose/m);

      const n3 = { state: 'stopped' as const, checks: [wrong('unit', 'it is kept from starting', 'Let it start')] };
      const stopped = await doctor(kind, up(1, 2, 4), { n1: {}, n2: {}, n3, n4: {} }, REPLACED);
      assert.deepEqual([stopped.data.diagnosis, stopped.next], [null, []]);
      assert.match(stopped.text, /^WARNING[^]*former-hosts +the member on n3 was removed on purpose/);
      assert.doesNotMatch(stopped.text, /Let it start/);
    });
  }

  it('needs no record to leave a host off while the member that is down is on another one', async () => {
    const hosts = { n1: {}, n2: { state: 'off' }, n3: { state: 'off' }, n4: {} } as const;
    const { data, next } = await doctor('etcd', [...up(1, 4), down('n2', at(2))], hosts);
    assert.deepEqual(
      [data.diagnosis?.servers, next],
      [['n2'], ['raft-inspector recover run --profile prod --host n1,n2,n4']],
    );
  });

  it('prints no upgrade without the check that has stopped the last one', async () => {
    const members = [...up(1, 2), member('n3', { ...at(3), version: '0.2.0' })];
    const facts = {
      planId: '5f0c1c7e-3b8a-4c55-9d52-0d6f3a1b2c4d',
      createdAt: '',
      tool: '',
      hookRestart: null,
      snapshot: null,
    };
    const plan = planUpgrade(listOf(members), {
      ...facts,
      kind: 'etcd',
      to: '0.2.0',
      checkCommands: ['false'],
      overrides: [],
      connection: {},
    });
    const {
      update,
      journal: listLines,
      ...intent
    } = describeUpgrade(plan, [{ planId: '', at: '2027-01-01T00:00:00Z', event: 'fault', member: 'n3' }]);
    const { text, next } = await doctor('etcd', members, THREE, undefined, {
      ...intent,
      ...update?.(),
      hosts: [],
      lines: listLines?.(),
      isOpen: false,
    });
    assert.deepEqual(next, [
      'raft-inspector upgrade abort --roll-back --profile prod',
      'raft-inspector upgrade run --to 0.2.0 --check <command> --profile prod',
    ]);
    assert.doesNotMatch(text.replaceAll(/\s+/g, ' '), /upgrade run --to 0\.2\.0(?! --check)/);
  });

  it('warns of a replaced Consul server that has joined again', async () => {
    const { text } = await doctor('consul', up(1, 2, 3, 4), { ...THREE, n4: {} }, REPLACED);
    assert.match(
      text,
      /^WARNING[^]*n3 was removed on purpose, and has joined again[^]*member remove n3 --profile prod/,
    );
  });

  it('fails for a member whose disk is nearly full, and names the data that was set aside there', async () => {
    const disk = judgeFileSystem({ kind: 'ext4', totalBytes: 270e6, freeBytes: 20e6, files: 0, freeFiles: 0 }, '/data');
    const checks = withSetAside(disk, [{ directory: '/data/.raft-inspector', bytes: 123e6 }]);
    const { data, errors, next } = await doctor('etcd', up(1, 2, 3), { ...THREE, n2: { checks } });
    assert.deepEqual([data.state, errors, data.diagnosis?.cause, next], ['ill', ['doctor-disks'], 'disk-full', []]);
    assert.match(data.diagnosis?.repair ?? '', /^On n2: Free space .* is in \/data\/\.raft-inspector \(\d+ MB\)/);
    assert.deepEqual((await doctor('etcd', up(1, 2, 3), { ...THREE, spare: { state: 'stopped', checks } })).errors, []);
  });
});
