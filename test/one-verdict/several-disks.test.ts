import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { FsckReport } from '../../src/engine/workflows/inspect/fsck.ts';
import type { PickReport } from '../../src/engine/model/pick-report.ts';
import { runCli, runJson } from '../helpers/cli.ts';
import { unpackMember } from '../helpers/corpus.ts';
import { layVaultDisk, type MadeVault, sealedValue, zeroPage } from '../helpers/vault-disks.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const COMFORT = /^(?:OK|CONSISTENT)\b|LOSS NONE/m;
const JUDGES = ['inspect member', 'inspect fsck', 'recover compare', 'recover pick'];

describe('one verdict on several disks', () => {
  let root: string;
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-several-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  /** Made disks in Vault's layout. */
  const disks = (...made: MadeVault[]): string[] =>
    made.map((own, node) => layVaultDisk(path.join(root, `v${node + 1}`), { node, ...own }));
  const screen = (command: string, places: readonly string[]) => runCli([...command.split(' '), ...places]);

  function assertNoComfort(places: readonly string[], commands = JUDGES): void {
    for (const command of commands) {
      const { code, stdout } = screen(command, places);
      assert.doesNotMatch(stdout, COMFORT, command);
      if (command !== 'recover pick') assert.notEqual(code, 0, `${command}: ${stdout}`);
    }
  }

  it('equal logs and different states', () => {
    const edit: MadeVault['edit'] = (pairs) => pairs.set('logical/key-11', sealedValue('other', 200));
    const places = disks({ first: 40 }, { first: 40, edit });
    assertNoComfort(places);
    const rules = runJson(['inspect', 'fsck', ...places]).envelope.findings.map(({ rule }) => rule);
    assert.deepEqual(rules, ['states-differ']);
  });

  it('other content at the same index and term', () => {
    assertNoComfort(disks({}, { rotateAt: 33 }), [...JUDGES, 'inspect timeline']);
  });

  it('other content in logs that do not reach back to where the cluster began', () => {
    assertNoComfort(disks({ first: 40 }, { first: 40, cluster: 'b' }), [...JUDGES, 'inspect timeline']);
  });

  it('a different state within one of two clusters', () => {
    const edit: MadeVault['edit'] = (pairs) => pairs.set('logical/key-11', sealedValue('other', 200));
    const { exit, findings } = runJson([
      'inspect',
      'member',
      ...disks({}, { first: 40, edit }, { cluster: 'b' }),
    ]).envelope;
    const errors = findings.filter(({ severity, member }) => severity === 'error' && member === null);
    assert.deepEqual([exit.code, errors.map(({ rule }) => rule)], [3, ['states-differ']]);
    assert.match(errors[0]?.message ?? '', /^v1 and v2 /);
  });

  it('other terms at an index that both know committed', () => {
    assertNoComfort(disks({ last: 70 }, { nextTermAt: 50 }), [...JUDGES, 'inspect timeline']);
  });

  it('members of two clusters: an error where they are compared, a warning where they are shown', () => {
    const places = [...disks({}), unpackMember('hashicorp-raft/healthy-112', 'node-1')];
    assertNoComfort(places, ['inspect fsck', 'recover compare', 'recover pick']);
    const shown = screen('inspect member', places);
    assert.equal(shown.code, 0);
    assert.match(shown.stdout, /warn +the disks belong to different clusters/);
  });

  it('a place that was named and cannot be read', () => {
    const places = [...disks({}, {}), path.join(root, 'v3')];
    assertNoComfort(places);
    const { loss } = runJson<PickReport>(['recover', 'pick', ...places]).envelope.data;
    assert.deepEqual([loss.verdict, loss.proof], ['possible', 'conditional']);
    assert.match(screen('recover pick', places.slice(0, 2)).stdout, /LOSS NONE/);
  });

  it('a state file that is damaged', () => {
    const places = disks({}, {});
    zeroPage(path.join(places[1] ?? '', 'vault.db'), 2 * 4096);
    assertNoComfort(places, ['inspect member', 'inspect fsck', 'recover compare']);
    assert.match(screen('recover compare', places).stdout, /^INCOMPLETE +v2 [^]*vault\.db is damaged/);
  });

  it('an evidence file, whose entries fsck cannot check', () => {
    const [first = '', second = ''] = disks({}, {});
    const file = path.join(root, 'v2.json');
    assert.equal(runCli(['recover', 'collect', second, '-o', file]).code, 0);
    for (const places of [[file], [first, file]]) {
      const { code, stdout } = screen('inspect fsck', places);
      assert.equal(code, 11);
      assert.match(stdout, /^INCOMPLETE[^]*Not checked +the entries of v2/);
    }
  });

  it('lists the comparisons that sound disks do not allow', () => {
    const places = disks({ last: 30 }, { first: 40 });
    const { code, envelope } = runJson<FsckReport>(['inspect', 'fsck', ...places]);
    assert.equal(code, 0);
    assert.match(envelope.data.notChecked.join('\n'), /logs of v1 and v2 were not compared[^]*state of v1 and v2/);
    assert.match(screen('recover compare', places).stdout, /- +log-matching +the logs have no entry in common/);
  });
});
