import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { findLayout } from '../../../../../src/engine/products/hashicorp/disk/layout.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

/** Files by path; a name that ends with a slash is an empty directory. */
type Tree = readonly string[] | Readonly<Record<string, string>>;

const META = 'snapshots/2-70-1797607158334/meta.json';

describe('whose a hashicorp/raft directory is', () => {
  let top: string;
  beforeEach(() => void (top = temporaryDirectory('raft-owner-')));
  afterEach(() => fs.rmSync(top, { recursive: true }));

  function lay(tree: Tree): void {
    for (const [name, text] of Array.isArray(tree)
      ? tree.map((text: string) => [text, ''] as const)
      : Object.entries(tree)) {
      const file = path.join(top, name);
      fs.mkdirSync(name.endsWith('/') ? file : path.dirname(file), { recursive: true });
      if (!name.endsWith('/')) fs.writeFileSync(file, text);
    }
  }

  const cases: [name: string, tree: Tree, place: string, program: string, root: string][] = [
    [
      'Vault in a directory named server',
      ['v/server/vault.db', 'v/server/raft/raft.db'],
      'v/server',
      'vault',
      'v/server',
    ],
    ['Vault in a directory named raft', ['v/raft/vault.db', 'v/raft/raft/raft.db'], 'v/raft', 'vault', 'v/raft'],
    ["Vault's raft directory", ['v/vault.db', 'v/raft/raft.db'], 'v/raft', 'vault', 'v'],
    [
      'Consul in a directory named server',
      ['c/server/serf/local.snapshot', 'c/server/raft/raft.db'],
      'c/server',
      'consul',
      'c/server',
    ],
    [
      'Consul in a directory named raft',
      ['c/raft/node-id', 'c/raft/serf/', 'c/raft/raft/raft.db'],
      'c/raft',
      'consul',
      'c/raft',
    ],
    ['Nomad', ['n/client/', 'n/server/raft/raft.db', 'n/server/raft/version'], 'n', 'nomad', 'n'],
    ['a raft directory of Nomad', ['n/server/raft/raft.db', 'n/server/node-id'], 'n/server/raft', 'nomad', 'n'],
    [
      "a copy of Nomad's server directory",
      ['copy/raft/raft.db', 'copy/serf/snapshot', 'copy/node-id'],
      'copy',
      'nomad',
      'copy',
    ],
    [
      "a copy of Consul's raft directory",
      { 'copy/raft.db': '', 'copy/peers.info': 'As of Consul 0.7.0, ...' },
      'copy',
      'consul',
      'copy',
    ],
    ['rqlite up to 7 with a peers.json', ['r/raft.db', 'r/raft/peers.json'], 'r', 'rqlite', 'r'],
    ['rqlite 8', ['r/raft.db', 'r/rsnapshots/'], 'r', 'rqlite', 'r'],
    ['rqlite in a directory named raft', ['r/raft/raft.db', 'r/raft/wsnapshots/'], 'r/raft', 'rqlite', 'r/raft'],
    ['rqlite without its log', [`r/r${META}`], 'r', 'rqlite', 'r'],
    ['Consul without its log', ['c/serf/', `c/raft/${META}`], 'c', 'consul', 'c'],
    ['Nomad without its log', ['n/server/serf/snapshot', `n/server/raft/${META}`], 'n', 'nomad', 'n'],
    ['a service of its own', ['s/raft.db', 's/snapshots/'], 's', 'hashicorp/raft', 's'],
    [
      'a service in a raft directory of /var/lib',
      ['lib/raft/raft.db', 'lib/other/'],
      'lib/raft',
      'hashicorp/raft',
      'lib/raft',
    ],
  ];
  for (const [name, tree, place, program, root] of cases) {
    it(`${name}: ${program}`, () => {
      lay(tree);
      const layout = findLayout(path.join(top, place));
      assert.deepEqual([layout?.program, layout && path.relative(top, layout.root)], [program, root]);
    });
  }

  it('knows nothing of a directory without a log that no program marked', () => {
    lay(['s/snapshots/2-70-1797607158334/meta.json', 'client/node-id', 'client/serf/local.snapshot']);
    assert.deepEqual([findLayout(path.join(top, 's')), findLayout(path.join(top, 'client'))], [null, null]);
  });
});
