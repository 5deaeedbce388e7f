// Several faults at once, and an operator's own attempts, on real servers.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { formatPeer, listMembers, readServedKeys, writeKey } from '../../outages/real/clients.ts';
import { checkGivenUp, execute, itAfter, listMissingKeys, playEvents } from '../../outages/real/directed.ts';
import { OLD_SNAPSHOT } from '../../outages/real/events.ts';
import { isPassed } from '../../outages/real/judge.ts';
import { repairNetwork } from '../../outages/real/network.ts';
import { type Observation, observeUntil, renderObservation } from '../../outages/real/observe.ts';
import { repairAndJudge } from '../../outages/real/play.ts';
import { killServer } from '../../outages/real/servers.ts';
import { typeLine, typeOnHosts } from '../../outages/real/terminal.ts';
import { parseStory } from '../../outages/story.ts';
import { waitFor } from '../bed/bed.ts';
import { keepFailedServers } from '../bed/products/hashicorp.ts';

for (const where of ['on its host', 'in the case'])
  itAfter({ product: 'consul' }, '3/write', `keeps the writes that a start cuts from a log ${where}`, async (stage) => {
    const { bed } = stage;
    await keepFailedServers(bed);
    await playEvents(stage, 'lag:3,crash:1,nolog:2,start:2,start:3,write');
    // The new history has to be of a later term than any entry on the stopped disk.
    for (let round = 0; round < 3; round++) await playEvents(stage, 'crash:2,crash:3,start:2,start:3,write');
    if (where === 'in the case') await bed.root(1, 'mount -o remount,size=200m "$1"', bed.installer.dataDir);
    let preview = await typeOnHosts(stage, 'recover run');
    if (where === 'in the case' && preview.code === 4) preview = await typeLine(stage, preview.next[0]!);
    assert.equal(preview.data?.loss?.verdict, 'possible', preview.said);
    const place = await checkGivenUp(stage, await execute(stage, preview));
    // If both histories have used one term, the disk cannot follow, and is set aside instead.
    const isCopiedHere = where === 'in the case' && preview.data.situation === 'start';
    assert.equal(place.startsWith('consul-1:'), !isCopiedHere, place);
  });

for (const when of ['at once', 'after failed elections'])
  itAfter(
    { product: 'etcd' },
    '3/write,wipe:1,write',
    `keeps the last write of a member that was forced ${when}`,
    async (stage) => {
      const { bed } = stage;
      // With two members left, the log gets this entry before it is committed, and does not record the commit.
      assert.ok(await writeKey(stage, 3));
      const last = stage.ledger.acknowledged.at(-1)!;
      await waitFor('the database to be written', () =>
        bed.root(3, 'grep -qa "$1" /var/lib/etcd/member/snap/db', last),
      );
      await killServer(stage, 3);
      await playEvents(stage, 'wipe:2');
      if (when === 'after failed elections') {
        await bed.root(3, 'echo ETCD_PRE_VOTE=false >>"$1"', bed.installer.settings);
        await playEvents(stage, 'start:3');
        const countElections = async () => (await bed.log(3, 2000)).split('became candidate').length;
        const before = await countElections();
        await waitFor('a later term', async () => (await countElections()) > before + 1);
      }
      await playEvents(stage, 'force:3,write');
      assert.ok((await readServedKeys(stage, 3)).includes(last), 'The forced start itself has lost the key.');
      const preview = await typeOnHosts(stage, 'recover run');
      assert.equal(preview.data?.situation, 'recover', preview.said);
      await execute(stage, preview);
      assert.deepEqual(await listMissingKeys(stage), []);
    },
  );

itAfter(
  { product: 'nomad' },
  '3/wipe:1,wipe:2,crash:3',
  'offers a recovery for a leader that calls itself',
  async (stage) => {
    const { bed } = stage;
    const server = `${bed.installer.dataDir}/server`;
    const peers = [
      { id: (await bed.root(3, 'cat "$1/node-id"', server)).trim(), address: formatPeer(stage, 3) },
      { id: crypto.randomUUID(), address: '127.0.0.1:4647', non_voter: true },
    ];
    await bed.root(3, 'echo "$2" >"$1"; chown nomad: "$1"', `${server}/raft/peers.json`, JSON.stringify(peers));
    await bed.startService(3);
    await waitFor(
      'a leader that deposes itself',
      async () => (await bed.log(3, 500)).split('leadership lost').length > 4,
      90_000,
      1000,
    );
    const refused = await typeOnHosts(stage, 'recover run');
    assert.equal(refused.code, 4, refused.said);
    assert.match(refused.said, /127\.0\.0\.1:4647[^]*--override quorum-present/);
    await execute(stage, await typeOnHosts(stage, 'recover run --override quorum-present'));
    assert.deepEqual(await listMissingKeys(stage), []);
  },
);

// Consul 1.8 has no pre-vote, so there the follower often deposes the forced leader instead.
itAfter(
  { product: 'nomad' },
  '3/lag:2,lag:3',
  'finds a follower whose applied entries were overwritten, also when all members look well',
  async (stage) => {
    const { bed } = stage;
    const overwritten = stage.ledger.acknowledged[9]!;
    // An old copy is forced on host 2, which member 1 then follows, although it has applied later writes.
    await playEvents(stage, 'cut:1,restore:2,write');
    // Member 1 could win an election unless the new history is of a later term than its own log.
    for (let round = 0; round < 3; round++) await playEvents(stage, 'crash:2,start:2,write');
    await repairNetwork(stage);
    const hasJoined = async () => (await listMembers(stage, 2)).some(({ address }) => address === formatPeer(stage, 1));
    await waitFor('the follower to join it', hasJoined, 90_000);
    await playEvents(stage, 'busy');
    // A follower that is only behind has other keys too, and that proves nothing.
    const newest = stage.ledger.acknowledged.at(-1)!;
    const hasDiverged = ({ differs, hosts }: Observation) =>
      differs && hosts.every(({ isServing, keys }) => !isServing || keys.includes(newest));
    const seen = await observeUntil(stage, 40_000, hasDiverged);
    assert.ok(hasDiverged(seen), `The story has not made the members differ: ${renderObservation(seen)}`);
    const doctor = await typeOnHosts(stage, 'doctor');
    assert.equal(doctor.data?.diagnosis?.cause, 'diverged', doctor.said);
    assert.match((await typeOnHosts(stage, 'recover run')).said, /snapshot save with -stale/);
    const save = ['nomad', 'operator', 'snapshot', 'save', `-address=${bed.endpoint(1)}`];
    // No snapshot is taken between a change of members and the next entry.
    await waitFor('a snapshot', async () => {
      await writeKey(stage, 2);
      return bed.client([...save, '-stale', 'own.snap']).then(() => true);
    });
    assert.ok(gunzipSync(fs.readFileSync(bed.laptopPath('own.snap'))).includes(overwritten));

    await playEvents(stage, 'wipe:3,start:3');
    await bed.waitHealthy();
    const well = await typeOnHosts(stage, 'doctor');
    assert.equal(well.data?.diagnosis?.cause, 'diverged', well.said);
    await execute(stage, await typeOnHosts(stage, 'recover run --replace nomad-1'));
    assert.ok((await observeUntil(stage, 20_000, ({ isWhole }) => isWhole)).isWhole);
  },
);

itAfter(
  { product: 'etcd' },
  '3/lag:2,wipe:1',
  'names different data before a stopped member, and repairs it',
  async (stage) => {
    const { bed } = stage;
    fs.copyFileSync(bed.laptopPath(OLD_SNAPSHOT), bed.path(1, OLD_SNAPSHOT));
    const restore = `cd /var/lib/etcd; . /etc/default/etcd
    etcdutl snapshot restore "$1" --data-dir new --name etcd-1 --initial-advertise-peer-urls "$2" \\
      --initial-cluster "$ETCD_INITIAL_CLUSTER" --initial-cluster-token "$ETCD_INITIAL_CLUSTER_TOKEN"
    mv new/member .; rmdir new; chown -R etcd: member`;
    await bed.root(1, restore, OLD_SNAPSHOT, formatPeer(stage, 1));
    await playEvents(stage, 'crash:3,start:3,start:1,write');
    const { verdict, first, trail, reason } = await repairAndJudge(stage, parseStory('3/lag:2,restore:1'));
    assert.deepEqual([first.diagnosis, verdict], ['diverged', 'justified question'], `${reason} ${trail.join(' ')}`);
  },
);

itAfter(
  { product: 'etcd' },
  '3/crash:3,wipe:1,wipe:2,start:1,start:2',
  'does not call the last copy merely stopped',
  async (stage) => {
    const doctor = await typeOnHosts(stage, 'doctor');
    assert.equal(doctor.data?.diagnosis?.cause, 'majority-lost', doctor.said);
    await execute(stage, await typeLine(stage, doctor.next[0]!));
    assert.deepEqual(await listMissingKeys(stage), []);
  },
);

for (const [product, story] of [
  ['etcd', '3/cut:3,baddb:3'],
  ['etcd', '3/slow:1,slow:2,slow:3'],
  ['nomad', '3/off:3,wipe:2,start:2,cut:1,nolog:1'],
  ['etcd', '3/remove:2,wipe:1,wipe:3'],
  ['consul', '3/remove:2,wipe:1,wipe:3'],
  ['nomad', '3/crash:1,write,lag:2,cut:3,force:1'],
  ['vault', '3/lag:3,force:3'],
  ['vault', '3/baddb:1,baddb:2,wipe:3'],
] as const)
  itAfter({ product }, story, 'ends repaired', async (stage) => {
    const { verdict, reason, trail } = await repairAndJudge(stage, parseStory(story));
    assert.ok(isPassed(verdict), `${verdict}: ${reason} ${trail.join(' ')}`);
  });
