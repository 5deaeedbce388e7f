import assert from 'node:assert/strict';
import fs from 'node:fs';
import { ensureBuilt } from '../helpers/cli.ts';
import { useBed } from './bed/bed.ts';

const DATA = '/var/lib/etcd';

describe('host:path and doctor host, over real ssh', () => {
  before(() => ensureBuilt());
  const bed = useBed({ product: 'etcd', hosts: 1, spares: 1 });

  async function cli(line: string, expected: number): Promise<string> {
    const { code, stdout, stderr } = await bed().cli(line.split(' '));
    assert.equal(code, expected, `${line}\n${stdout}${stderr}`);
    return stdout + stderr;
  }
  const json = async (line: string, expected: number) =>
    (JSON.parse(await cli(`${line} --json --quiet`, expected)) as { data: any }).data;

  it('reads a place with sudo, and sees that its server is running', async () => {
    const { members } = await json('inspect member --from etcd-1:/etc/default/etcd', 0);
    assert.deepEqual([members[0].path, members[0].label], [`etcd-1:${DATA}`, 'etcd-1']);
    assert.notEqual(members[0].running, null);
  });

  it('reports a failed login as one, also beside a good place', async () => {
    const said = await cli(`recover pick etcd-1:${DATA} root@etcd-2:${DATA}`, 6);
    assert.match(said, /the login to etcd-2 failed/);
    assert.doesNotMatch(said, /SOURCE/);
    assert.match(await cli(`inspect member root@etcd-1:${DATA}`, 6), /^NOT REACHED/);
  });

  it('does not count a host that is gone as one more member', async () => {
    const said = await cli(`recover pick etcd-1:${DATA} gone:${DATA}`, 0);
    assert.match(said, /Unread +the name gone cannot be resolved/);
    assert.doesNotMatch(said, /^ +- +(?:gone|etcd) /m);
  });

  it("does not follow the server's links to the files of root", async () => {
    await bed().root(1, `ln -s /etc/shadow ${DATA}/link && chown -h etcd ${DATA}/link`);
    assert.match(await cli(`inspect member etcd-1:${DATA}`, 3), /link to the files\s+of\s+another\s+user/);
    await bed().root(1, `rm ${DATA}/link`);
  });

  it('doctor host checks each host, and its fix works as printed', async () => {
    await bed().root(1, `chown root ${DATA}/member/snap/db`);
    const { hosts } = await json('doctor host --host etcd-1,etcd-2,gone', 6);
    const check = (at: number, name: string) => hosts[at].checks.find((each: { name: string }) => each.name === name);
    assert.match(check(0, 'owner').detail, /^member\/snap\/db belongs to root, the server runs as etcd$/);
    assert.equal(check(0, 'ports').detail, 'the server listens on 2379, 2380');
    assert.match(check(0, 'fsync').detail, /^99 % of \d+ writes/);
    assert.equal(check(0, 'peer-certificate').ok, true);
    assert.deepEqual([hosts[1].pid, check(1, 'ports').detail], [null, '2379, 2380 free']);
    assert.equal(hosts[2].fault, 'unknown-name');

    assert.equal((await bed().laptop(check(0, 'owner').fix)).code, 0);
    assert.equal(await bed().root(1, `stat -c %U ${DATA}/member/snap/db; ls -A ${DATA}`), 'etcd\nlost+found\nmember\n');
  });

  it('saves a snapshot on one host, and restores it onto the mount point of another, where etcd starts on it', async () => {
    await bed().put('kept', 'yes');
    const backup = "etcd-1:/var/backups/it's$here/a.snap";
    await cli(`snapshot save --endpoint ${bed().endpoint(1)} -o ${backup}`, 0);
    const { snapshots } = await json("snapshot list etcd-1:/var/backups/it's$here", 0);
    assert.deepEqual([snapshots[0].path, snapshots[0].verdict], [backup, 'verified']);

    const restore = `snapshot restore ${backup} --name etcd-2 --address https://${bed().address(2)}:2380 --execute`;
    assert.match(await cli(`${restore} --into etcd-1:${DATA}`, 4), /not-empty/);
    await bed().stopService(1);
    assert.match(await cli(`${restore} --into etcd-2:${DATA}`, 0), /^RESTORED +etcd-2:\/var\/lib\/etcd/);
    await bed().startService(2);
    assert.deepEqual(await bed().readAll(2), { kept: 'yes' });
    assert.deepEqual(
      fs.readdirSync(bed().laptopPath('.')).filter((name) => name.includes(':')),
      [],
    );
  });
});
