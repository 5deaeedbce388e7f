import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { CleanReport, Leftover } from '../../src/engine/workflows/recover/clean/leftover.ts';
import type { Envelope } from '../helpers/cli.ts';
import { etcdBinaries } from '../helpers/etcd-binaries.ts';
import { type Bed, LAPTOP, useBed, waitFor } from './bed/bed.ts';
import { etcdInstaller } from './bed/products/etcd.ts';
import * as story from './clean-story.ts';
import { HostOperator, NEXT_RELEASE } from './command-cases.ts';
import { envelopeOf } from './drill-on-bed.ts';

const GIVE_UP = ['--override', 'only-copy'];
const WORK = '/var/lib/etcd/.raft-inspector';

describe('recover clean after the changes of a quarter', function () {
  this.timeout(600_000);
  this.bail(true);
  const theBed = useBed({
    product: etcdInstaller('3.4'),
    electionMs: 1500,
    customize: (disk) => disk.share(etcdBinaries('3.5'), NEXT_RELEASE),
  });
  let bed: Bed;
  let operator: HostOperator;
  let atFirst: string[][];

  const listAll = () => Promise.all([LAPTOP, ...bed.members].map((n) => story.listFiles(bed, n)));
  const isOfServer = (file: string): boolean => file.startsWith('/var/lib/etcd/member/');
  const listOthers = async () => (await listAll()).map((files) => files.filter((file) => !isOfServer(file)));
  const clean = (code: number, ...words: string[]) => operator.expect<CleanReport>([code], 'recover clean', ...words);
  const execute = async (code: number, ...words: string[]) => clean(code, ...words, ...(await operator.confirmed()));
  const kindsWith = ({ data }: Envelope<CleanReport>, action: Leftover['action']) =>
    [...new Set(data.items.flatMap((item) => (item.action === action ? item.kind : [])))].toSorted();
  const type = async (line: string) => {
    const { stdout, stderr, code } = await bed.laptop(line);
    return { said: stdout + stderr, code };
  };

  before(async () => {
    bed = theBed();
    operator = new HostOperator(bed);
    atFirst = await listAll();
  });

  it('has nothing to do on a new cluster', async () => {
    const { data } = await clean(0, '--execute');
    assert.deepEqual([data.state, data.changed, data.items], ['already', false, []]);
  });

  it('refuses while a member is down, also one on no named host, and still lists', async () => {
    await story.replaceMember(bed);
    await story.upgrade(bed);
    const [files, confirmed] = [await listOthers(), await operator.confirmed()];
    await bed.stopService(3);
    operator.hosts = [1, 2];
    const { error, data } = await clean(4, ...GIVE_UP, ...confirmed);
    operator.hosts = bed.members;
    assert.deepEqual([error?.rule, data.state, data.unnamedMembers], ['cluster-unhealthy', 'refused', ['etcd-3']]);
    assert.ok(data.items.some(({ kind, bytes }) => kind === 'set-aside' && bytes > 0));
    await bed.startService(3);
    await bed.waitHealthy();
    assert.deepEqual(await listOthers(), files);
  });

  it('removes what a replacement and an upgrade have left, once it is old enough and confirmed', async () => {
    const files = await listOthers();
    const preview = await clean(0);
    assert.deepEqual(kindsWith(preview, 'remove'), ['case', 'set-aside', 'settings', 'snapshot', 'upgrade-plan']);
    assert.equal((await execute(0, '--older-than', '1d')).data.state, 'already');
    await clean(2, '--execute');
    assert.deepEqual(await listOthers(), files);

    assert.equal((await type(preview.next[0]!)).code, 0);
    assert.deepEqual(
      (await listOthers()).flat().filter((file) => /\.snap$|\/data\/|\/case-|\/upgrades\//.test(file)),
      [],
    );
    assert.equal((await execute(0)).data.state, 'already');
  });

  it('keeps the data of a possible loss and of a rewind, with commands that show its writes', async () => {
    await story.drill(bed);
    await story.recover(bed);
    const { caseDir } = await story.rewind(bed);
    await bed.client(['sh', '-c', `mkdir colleague && cp -a ${caseDir} colleague && echo mine >${caseDir}/notes.txt`]);
    const answer = await execute(4);
    assert.equal(answer.error?.rule, 'only-copy');
    const rewound = answer.data.items.filter(({ action, reason }) => action === 'withhold' && /rewind/.test(reason));
    assert.deepEqual(
      rewound.map(({ host }) => host),
      ['etcd-1', 'etcd-2', 'etcd-3'],
    );
    assert.ok(answer.data.items.some(({ action, reason }) => action === 'withhold' && /possible loss/.test(reason)));
    const [list = '', putBack = ''] = rewound[0]!.commands;
    assert.match((await type(list)).said, /dropped-3/);
    assert.match((await type(putBack.replace('<prefix>', 'dropped'))).said, /create[^]*dropped-3/);
    assert.equal((await type(`raft-inspector recover undo --case ${caseDir}`)).code, 0);
  });

  it('refuses while a change is open', async () => {
    const confirmed = await operator.confirmed();
    await bed.stopService(2);
    const replacing = operator.start('member replace', 'etcd-2', 'etcd-2', ...confirmed);
    const record = () => bed.root(1, 'cat /var/lib/raft-inspector/changes/*/member.json');
    await waitFor('an open record', async () => /"isOpen":true/.test(await record()), 60_000, 50);
    await replacing.kill();
    await waitFor('the end of its lock', async () => (await clean(4, ...GIVE_UP)).error?.rule === 'change-open');
    await operator.run('member replace', 'etcd-2', 'etcd-2', ...confirmed);
    await bed.waitHealthy();
  });

  it('gives those writes up on request, follows no link, and goes on after a kill', async () => {
    await bed.root(
      1,
      `mkdir -p /opt/precious/data && echo yes >/opt/precious/data/file && ln -s /opt/precious ${WORK}/change-x`,
    );
    await bed.root(1, `for data in ${WORK}/change-2*/data; do ln -s /opt/precious "$data/link"; done`);
    const keys = await bed.readAll(1);
    const killed = operator.start('recover clean', ...GIVE_UP, ...(await operator.confirmed()));
    const record = () => bed.root(3, 'cat /var/lib/raft-inspector/changes/*/cleaned.json');
    const before = await record();
    await waitFor('the record of the removal', async () => (await record()) !== before, 120_000, 10);
    await killed.kill();
    // As if a host had lost its power in the middle of a removal.
    await bed.root(2, `mkdir -p ${WORK}/copy-1/data.removing && echo part >${WORK}/copy-1/data.removing/db`);
    await waitFor('the rest', () => execute(0, ...GIVE_UP), 120_000);
    assert.equal(await bed.root(1, 'cat /opt/precious/data/file'), 'yes\n');
    await bed.root(1, `rm -r /opt/precious ${WORK}/change-x`);
    await bed.waitHealthy();
    for (const n of bed.members) assert.deepEqual(await bed.readAll(n), keys);
  });

  it('leaves nothing on hosts and laptop that it does not name', async () => {
    const { data } = await execute(0);
    assert.deepEqual(
      [data.state, data.items.filter(({ action, kind }) => action !== 'keep' || kind === 'unknown')],
      ['already', []],
    );
    const isOperators = (file: string): boolean =>
      /^\/home\/sre\/(?:repo\/|colleague\/|drill\.yaml$|.*\/notes\.txt$)/.test(file);
    for (const [n, files] of (await listOthers()).entries()) {
      const named = data.items.filter(({ host }) => host === (n === LAPTOP ? null : bed.name(n)));
      const made = files.filter((file) => !atFirst[n]!.includes(file) && !isOperators(file));
      assert.notEqual(made.length, 0);
      assert.deepEqual(
        made.filter((file) => !named.some(({ path }) => `${file}/`.startsWith(`${path}/`))),
        [],
      );
      assert.deepEqual(
        made.filter((file) => /\/data(?:\.removing)?\/|\.snap$|\/settings\/|\/case-/.test(file)),
        [],
      );
      assert.deepEqual(
        await bed.findText(n, 'dropped-3').then((all) => all.filter((file) => !/\/repo\/|\.test\.ts$/.test(file))),
        [],
      );
    }
    assert.equal(fs.readFileSync(bed.laptopPath('case-etcd-1.2/notes.txt'), 'utf8'), 'mine\n');
  });

  it('lets undo, status and report say that the data was removed, and change nothing', async () => {
    const config = '.config/raft-inspector';
    await type(
      `mkdir -p ${config} && echo 'profiles: {prod: {host: [etcd-1, etcd-2, etcd-3]}}' >${config}/config.yaml`,
    );
    assert.equal((await type('raft-inspector recover clean --profile prod --execute')).code, 0);
    const [files, hosts] = [await listOthers(), bed.hostFlags().join(' ')];
    const undo = 'raft-inspector recover undo --override data-moved-on --execute --confirm etcd-1';
    const colleague = 'cd colleague && XDG_STATE_HOME=/nowhere';
    for (const [line, code] of [
      [undo, 4],
      [`${undo} ${hosts}`, 4],
      [`${colleague} ${undo}`, 4],
      ['raft-inspector recover status', 0],
      [`raft-inspector recover status ${hosts}`, 0],
      [`${colleague} raft-inspector recover status ${hosts}`, 0],
      ['raft-inspector recover report', 4],
      [`${undo} --profile prod`, 4],
      [`${colleague} ${undo} --profile prod`, 4],
      ['raft-inspector recover status --profile prod', 0],
      ['raft-inspector recover report --profile prod', 4],
      [`${colleague} raft-inspector recover report --profile prod >/dev/null`, 0],
      ['cd colleague && raft-inspector recover report >/dev/null', 0],
    ] as const) {
      const result = await type(line);
      assert.equal(result.code, code, `${line}\n${result.said}`);
      assert.match(result.said.replaceAll(/\s+/g, ' '), /sre@\S+ removed .* with recover clean/, line);
    }
    assert.deepEqual(await listOthers(), files);
    await bed.waitHealthy();
    assert.equal(envelopeOf(await bed.cli(['doctor', ...bed.hostFlags(), '--json'])).error, undefined);
  });
});
