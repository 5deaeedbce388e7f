import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { bumpedRevision, type RecoveryPlan } from '../../src/engine/model/plan.ts';
import { IDS, makeMember, type MemberToMake } from '../engine/products/etcd/recover/member.ts';
import { ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { isolationMissing } from '../helpers/without-network.ts';

const RESTART = /restart kube-apiserver, kube-controller-manager and kube-scheduler/;
/** The clock has passed this floor. */
const FLOOR = Date.now() * 100;

describe('the recovery of Kubernetes data, on made directories', () => {
  const made: string[] = [];
  before(ensureBuilt);
  afterEach(() => {
    for (const directory of made.splice(0)) fs.rmSync(directory, { recursive: true, force: true });
  });

  /** A member with one committed write and one in doubt. */
  function make(prefix: string, more: Partial<MemberToMake> = {}): string {
    const directory = makeMember({ log: [{ put: `${prefix}a` }, { put: `${prefix}b` }], commit: 4, ...more });
    made.push(path.dirname(directory));
    return directory;
  }

  function plan(directory: string, ...words: string[]) {
    const { code, envelope } = runJson<RecoveryPlan>(['recover', 'plan', directory, ...words], {
      cwd: path.dirname(directory),
    });
    assert.equal(code, 0, JSON.stringify(envelope.error));
    const warnings = envelope.findings.filter(({ severity }) => severity === 'warn').map(({ rule }) => rule);
    return { ...envelope.data, bumped: bumpedRevision(envelope.data), warnings };
  }

  it('raises the revision by default, whether the entries in doubt are kept or dropped', () => {
    const kept = plan(make('/registry/pods/'));
    assert.ok(kept.bumped! >= FLOOR);
    assert.deepEqual([kept.outcome.revision, kept.kubernetes], [kept.bumped! + 2, { revision: 'bumped' }]);
    const dropped = plan(make('/kubernetes.io/pods/'), '--in-doubt', 'drop');
    assert.ok(dropped.bumped! > kept.bumped!);
    assert.deepEqual([dropped.outcome.revision, dropped.overrides], [dropped.bumped! + 1, []]);
  });

  it('raises the revision of other data too, unless that is turned off', () => {
    const { bumped, kubernetes, target } = plan(make('/registryx/'));
    assert.deepEqual([bumped! >= FLOOR, kubernetes, target], [true, undefined, 'etcd-rebuild']);
    const kept = plan(make('/registryx/'), '--bump-revision', '0');
    assert.deepEqual([kept.bumped, kept.target], [null, 'etcd-append']);
  });

  it('stays above an earlier plan of the case that is ahead of the clock', () => {
    const directory = make('/app/');
    const first = plan(directory, '--bump-revision', String(2 * FLOOR));
    assert.equal(plan(directory).bumped, first.bumped! + 1_000_000_000);
  });

  it('warns when the operator turns the bump off', () => {
    const { bumped, warnings } = plan(make('/registry/'), '--bump-revision', '0');
    assert.equal(bumped, null);
    assert.ok(warnings.includes('revision-may-go-back'));
  });

  it('counts from the highest revision that a client has seen', () => {
    const { bumped } = plan(make('/registry/'), '--seen-revision', '3000000000000000', '--override', 'certain-loss');
    assert.equal(bumped, 3_000_001_000_000_000);
  });

  it('keeps the revision when the evidence of another member proves that nothing is lost, unless entries are dropped', () => {
    const [source, other] = [
      make('/registry/'),
      make('/registry/', { memberId: IDS.n2, log: [{ put: '/registry/a' }] }),
    ];
    const evidence = path.join(path.dirname(other), 'n2.json');
    assert.equal(runCli(['recover', 'collect', `n2=${other}`, '-o', evidence]).code, 0);
    const proven = plan(source, evidence, '--override', 'quorum-present');
    assert.deepEqual([proven.bumped, proven.kubernetes], [null, { revision: 'unchanged' }]);
    assert.ok(plan(source, evidence, '--override', 'quorum-present', '--in-doubt', 'drop').bumped! >= FLOOR);
  });

  it('names the restart of the control plane in bootstrap, the runbook and the report', function () {
    skipWithout(this, isolationMissing());
    const directory = make('/registry/');
    const screenOf = (...words: string[]): string => {
      const { stdout, stderr } = runCli(words, { cwd: path.dirname(directory) });
      return (stdout + stderr).replaceAll(/\s+/g, ' ');
    };
    const applied = screenOf('recover', 'bootstrap', directory, '--execute', '--confirm', 'c1a5');
    assert.match(applied, /bumped to \d{15}.* APPLIED .*Keep the server from starting.*restart kube-apiserver/);
    assert.match(screenOf('runbook', 'render', 'case-c1a5/plan.json'), /Restart the Kubernetes control plane/);
    assert.match(screenOf('recover', 'report', '--format', 'md'), RESTART);
  });
});
