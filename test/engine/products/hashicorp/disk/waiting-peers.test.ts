import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { RaftServer } from '../../../../../src/engine/products/hashicorp/disk/configuration.ts';
import { findLayout } from '../../../../../src/engine/products/hashicorp/disk/layout.ts';
import { waitingPeers, type PeersFacts } from '../../../../../src/engine/products/hashicorp/disk/waiting-peers.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const server = (id: string, address = '10.0.0.1:8300'): RaftServer => ({ id, address, suffrage: 0 });
const FACTS: PeersFacts = { memberId: null, servers: [server('n1')], hasChunks: false };
const RIGHT = [{ id: 'n1', address: '10.0.0.1:8300' }];
const WITH_HTTP = [{ id: 'n1', address: 'http://10.0.0.1:4001' }];

const PLACES = {
  consul: ['serf/local.snapshot', 'raft/raft.db', 'raft/peers.info'],
  nomad: ['server/serf/snapshot', 'server/raft/raft.db', 'server/raft/peers.info'],
  vault: ['vault.db', 'raft/raft.db'],
  rqlite: ['raft.db', 'db.sqlite'],
} as const;

describe('a peers.json that waits, by the rules of each program', () => {
  let top: string;
  beforeEach(() => void (top = temporaryDirectory('peers-json-')));
  afterEach(() => fs.rmSync(top, { recursive: true }));

  function lay(names: readonly string[], peersAt: string, peers: unknown): void {
    for (const name of [...names, peersAt]) fs.mkdirSync(path.dirname(path.join(top, name)), { recursive: true });
    for (const name of names) fs.writeFileSync(path.join(top, name), '');
    fs.writeFileSync(path.join(top, peersAt), JSON.stringify(peers));
  }

  it('is not to be moved away while the recovery that wrote it is unfinished', () => {
    lay(PLACES.vault, 'raft/peers.json', RIGHT);
    const servers = [server('n1'), server('n2', 'b:1'), server('n3', 'c:1')];
    const [found] = waitingPeers(findLayout(top)!, { ...FACTS, servers }).findings;
    assert.match(found?.fix ?? '', /^If a recovery was interrupted, finish that\. Otherwise move raft\/peers\.json/);
  });

  const cases: [
    program: keyof typeof PLACES,
    at: string,
    peers: unknown,
    facts: Partial<PeersFacts>,
    told: string,
    says: RegExp | null,
  ][] = [
    ['consul', 'raft/peers.json', RIGHT, {}, 'info peers-json-waits', null],
    [
      'consul',
      'raft/peers.json',
      RIGHT,
      { servers: [server('n1'), server('n2', 'b:1'), server('n3', 'c:1')] },
      'error peers-json-other-cluster',
      null,
    ],
    ['consul', 'raft/peers.json', RIGHT, { hasChunks: true }, 'error peers-json-refused', /unexpected EOF/],
    [
      'consul',
      'raft/peers.json',
      ['10.0.0.1:8300'],
      { servers: [server('10.0.0.1:8300')] },
      'warn peers-json-form',
      null,
    ],
    [
      'consul',
      'raft/peers.json',
      RIGHT,
      { servers: [server('n2'), server('n3', 'b:1')] },
      'warn peers-json-unknown-ids',
      null,
    ],
    ['consul', 'peers.json', RIGHT, {}, 'warn peers-json-misplaced', null],
    [
      'nomad',
      'server/raft/peers.json',
      { id: 'n1' },
      {},
      'error peers-json-refused',
      /^recovery failed to parse peers.json: json: .* object/,
    ],
    ['nomad', 'raft/peers.json', RIGHT, {}, 'warn peers-json-misplaced', null],
    [
      'vault',
      'raft/peers.json',
      ['10.0.0.1:8201'],
      {},
      'error peers-json-refused',
      /^raft recovery failed to parse peers.json: /,
    ],
    ['vault', 'raft/peers.json', RIGHT, { memberId: 'n2' }, 'error peers-json-without-self', /aborting election/],
    ['rqlite', 'raft/peers.json', WITH_HTTP, {}, 'error peers-json-refused', /protocol specified in address: http:/],
    [
      'rqlite',
      'raft/peers.json',
      [{ id: 'n1', address: '10.0.0.1' }],
      {},
      'error peers-json-refused',
      /invalid address in configuration/,
    ],
    ['rqlite', 'raft/peers.json', RIGHT, {}, 'info peers-json-waits', null],
  ];
  for (const [program, at, peers, facts, told, says] of cases) {
    it(`${program}, ${at} ${JSON.stringify(peers)}: ${told}`, () => {
      lay(PLACES[program], at, peers);
      const layout = findLayout(top);
      assert.ok(layout !== null && layout.program === program);
      const { findings, start } = waitingPeers(layout, { ...FACTS, ...facts });
      assert.deepEqual(
        findings.map((finding) => `${finding.severity} ${finding.rule}`),
        [told],
      );
      if (says === null) assert.notEqual(start?.starts, false);
      else assert.match(start?.says ?? '', says);
    });
  }
});
