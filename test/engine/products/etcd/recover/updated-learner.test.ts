import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { snapName } from '../../../../../src/engine/products/etcd/disk/snap-file.ts';
import { writeSnapFile } from '../../../../../src/engine/products/etcd/write/snap-file.ts';
import { v2StoreJson } from '../../../../../src/engine/products/etcd/write/v2-store.ts';
import { EtcdWalWriter, putRequest } from '../../../../helpers/etcd-wal-writer.ts';
import { CLUSTER, IDS, makeDb, peerUrl, type Name } from './member.ts';
import { failures, stage } from './staged.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

interface Store {
  Root: { Children: { '0': { Children: { members: { Children: object } } } } };
}

const AT = { term: 2, index: 9 };
const NAMES: readonly Name[] = ['n1', 'n2', 'n3'];

describe('a learner that the member list calls a voter, since its address was updated', () => {
  let root: string;
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-learner-')));
  afterEach(() => fs.rmSync(root, { recursive: true }));

  /** The update itself is no longer in the log: only the snapshot shows what came of it. */
  function writeMember(): string {
    const member = path.join(root, 'n1');
    const snap = path.join(member, 'member/snap');
    fs.mkdirSync(snap, { recursive: true });
    const stores = NAMES.map((name) => {
      const known = { id: IDS[name], name, peerUrls: [peerUrl(name)], clientUrls: [] };
      return JSON.parse(v2StoreJson(known, [], '3.4.0')) as Store;
    });
    const [store, ...others] = stores as [Store, ...Store[]];
    const membersOf = ({ Root }: Store): { Children: object } => Root.Children['0'].Children.members;
    for (const other of others) Object.assign(membersOf(store).Children, membersOf(other).Children);
    writeSnapFile(
      path.join(snap, snapName(AT)),
      AT,
      { voters: [IDS.n2, IDS.n3], learners: [IDS.n1] },
      JSON.stringify(store),
    );
    makeDb(path.join(snap, 'db'), AT.index, '3.4.0', NAMES);
    const writer = new EtcdWalWriter(path.join(member, 'member/wal'), { memberId: IDS.n1, clusterId: CLUSTER });
    writer.snapshot(AT.term, AT.index);
    writer.entry({ term: AT.term, index: AT.index + 1, data: putRequest('x', 'v') });
    writer.state(AT.term, IDS.n2, AT.index + 1);
    writer.close(4096);
    return member;
  }

  it('is made the only voter by a new log, since etcd would refuse to promote it', async () => {
    const { draft, checks, parent } = await stage(writeMember());
    fs.rmSync(parent, { recursive: true });
    assert.deepEqual(failures(checks), []);
    assert.equal(draft.kind, 'etcd-rebuild');
    assert.match(draft.notes.join(' '), /takes this learner for a voter, and would refuse to promote it/);
    assert.deepEqual(draft.outcome.voters, [IDS.n1]);
  });
});
