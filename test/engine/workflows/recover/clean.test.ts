import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { observed, unknown } from '../../../../src/engine/cluster/fact.ts';
import { findRemoval, parseRemovals } from '../../../../src/engine/operations/change/removals.ts';
import { listLeftovers, removeLeftovers } from '../../../../src/engine/sites/data/leftovers.ts';
import {
  type Content,
  type History,
  judgeLeftovers,
  type KnownRun,
} from '../../../../src/engine/workflows/recover/clean/judge.ts';
import { type Found, IS_LINK, NOT_OWN } from '../../../../src/engine/workflows/recover/clean/leftover.ts';
import { sortLeftovers } from '../../../../src/engine/workflows/recover/clean/on-hosts.ts';
import {
  findOnThisMachine,
  listCases,
  removeOnThisMachine,
} from '../../../../src/engine/workflows/recover/clean/on-this-machine.ts';
import { findIllness, needsItsData } from '../../../../src/engine/workflows/recover/clean/readiness.ts';
import { ensureBuilt, ROOT, runProcess } from '../../../helpers/cli.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../helpers/linux-only.ts';

const RUN = '20270109T060052Z-9150';
const SAFE: KnownRun = { id: RUN, loss: 'none', isRewind: false, stands: true };
const OWN = {
  product: 'etcd',
  changes: [`${RUN}-1`],
  upgrades: ['d95abf83-557f'],
  liveDirectories: [],
  records: ['a:/s/changes/etcd-1/'],
};

const item = (kind: Found['kind'], changeId: string, more: Partial<Found> = {}): Found => ({
  host: 'a',
  path: `/${kind}`,
  bytes: 1,
  ageMs: 1000,
  kind,
  changes: [changeId],
  isDataDir: kind === 'set-aside',
  ...more,
});
const compared = (more: object): Content => ({
  kind: 'compared',
  unshared: observed(null),
  isForked: false,
  isAhead: false,
  ...more,
});
const [CONTAINED, APART] = [compared({}), compared({ unshared: unknown('the logs no longer overlap') })];
const UNSHARED = compared({ unshared: observed({ from: 5, to: 6, count: 2, isCommitted: false }) });

function judge(
  found: Found[],
  runs: KnownRun[],
  content?: Content,
  more: Partial<History> = {},
  limits = {},
): string[] {
  const history = { runs, drills: ['drill-1'], hasJournal: () => true, ...more };
  const contents = new Map(content === undefined ? [] : found.map((each) => [each, content] as const));
  return judgeLeftovers(found, history, contents, { olderThanMs: 0, givesUp: false, ...limits }).map(
    ({ action }) => action,
  );
}

describe('what recover clean may remove', () => {
  const cases: [title: string, changeId: string, runs: KnownRun[], content: Content | undefined, isRemoved: boolean][] =
    [
      ['a replaced member whose log the cluster has', 'member-1', [], CONTAINED, true],
      ["a drill's victim whose log the cluster has", 'drill-1', [], CONTAINED, true],
      ['a member to which no client has written', 'member-1', [], { kind: 'blank' }, true],
      ['a member with writes that the cluster lacks', 'member-1', [SAFE], UNSHARED, false],
      ['a diverged member', 'member-1', [], compared({ isForked: true }), false],
      ['a member whose log no longer overlaps', 'member-1', [SAFE], APART, false],
      ['a damaged member', 'member-1', [], { kind: 'unreadable', reason: 'torn' }, false],
      ['a member that was not read', `${RUN}-1`, [SAFE], undefined, false],
      ['the last run, without a loss, after the logs have parted', `${RUN}-1`, [SAFE], APART, true],
      [
        'that run, if the cluster has since gone back',
        `${RUN}-1`,
        [SAFE],
        { ...APART, isAhead: true } as Content,
        false,
      ],
      ['that run, if the data contradicts its record', `${RUN}-1`, [SAFE], UNSHARED, false],
      [
        'an earlier run without a loss, which the data confirms',
        `${RUN}-1`,
        [{ ...SAFE, stands: false }],
        CONTAINED,
        true,
      ],
      ['an earlier run without a loss, on its word alone', `${RUN}-1`, [{ ...SAFE, stands: false }], APART, false],
      ['a run with a possible loss', `${RUN}-2-attempt-1`, [{ ...SAFE, loss: 'possible' }], CONTAINED, false],
      ['a rewind', `${RUN}-1`, [{ ...SAFE, isRewind: true }], CONTAINED, false],
      ['a run whose record is missing', `${RUN}0-1`, [SAFE], CONTAINED, false],
      ['a change that an undo has emptied', `${RUN}-1`, [{ ...SAFE, loss: 'certain' }], { kind: 'empty' }, true],
    ];
  for (const [title, changeId, runs, content, isRemoved] of cases)
    it(`${isRemoved ? 'removes' : 'withholds'} the data of ${title}`, () => {
      const found = [
        item('set-aside', changeId),
        item('settings', changeId),
        item('case', changeId),
        item('snapshot', 'other'),
      ];
      const expected = isRemoved ? ['remove', 'remove', 'remove', 'remove'] : ['withhold', 'keep', 'keep', 'remove'];
      assert.deepEqual(judge(found, runs, content), expected);
      const givenUp = [isRemoved ? 'remove' : 'give-up', 'remove', 'remove', 'remove'];
      assert.deepEqual(judge(found, runs, content, {}, { givesUp: true }), givenUp);
    });

  it('withholds data without a journal, and copies in a case that no record vouches for', () => {
    assert.deepEqual(judge([item('set-aside', 'member-1')], [], CONTAINED, { hasJournal: () => false }), ['withhold']);
    const copies = [item('case', RUN, { holdsData: true })];
    assert.deepEqual([judge(copies, [SAFE]), judge(copies, [{ ...SAFE, stands: false }])], [['remove'], ['withhold']]);
  });

  it('does not let the last run vouch for the copies that an earlier incident has left in the same case', () => {
    const shared = [item('case', RUN, { holdsData: true, changes: ['20270101T000000Z-0001', RUN] })];
    assert.deepEqual(judge(shared, [SAFE]), ['withhold']);
  });

  it('lets no override take what is too young, what has an obstacle, or what guards need', () => {
    const found = [
      item('set-aside', 'member-1', { ageMs: 999 }),
      item('set-aside', 'member-2', { obstacle: IS_LINK }),
      ...(['journal', 'record', 'generation', 'block', 'drill-evidence', 'server-file', 'unknown'] as const).map(
        (kind) => item(kind, 'x'),
      ),
    ];
    assert.deepEqual(new Set(judge(found, [], CONTAINED, {}, { givesUp: true, olderThanMs: 1000 })), new Set(['keep']));
  });

  it("leaves the snapshots and settings of a machine's other cluster, and a directory that the server uses", () => {
    const entries = [
      ['changes', '/s/changes/etcd-1'],
      ['changes', '/s/changes/etcd-2'],
      ['snapshots', '/s/snapshots/etcd-3.4.23-d95abf83-20270109055857198.snap'],
      ['snapshots', '/s/snapshots/etcd-3.4.23-00000000-20270109055857198.snap'],
      ['settings', `/s/settings/${RUN}-1.undone-1`],
      ['settings', '/s/settings/member-1'],
      ['change', '/d/change-1/data'],
    ] as const;
    const listed = entries.map(([area, file]) => ({ area, path: file, use: 'free', bytes: 0, ageMs: 0 }) as const);
    const sorted = sortLeftovers('a', listed, { ...OWN, liveDirectories: ['/d', '/d/change-1/data/member'] }).slice(2);
    assert.deepEqual(
      sorted.slice(0, 4).map(({ obstacle }) => obstacle),
      [undefined, NOT_OWN, undefined, NOT_OWN],
    );
    const [alone, beside] = [0, 1].map((at) => sortLeftovers('a', [listed[at]!, listed[3]!], OWN)[1]?.obstacle);
    assert.deepEqual([alone, beside], [undefined, NOT_OWN]);
    assert.match(sorted[4]?.obstacle ?? '', /uses it/);
  });

  it('reads the stored record of removals', () => {
    const removals = parseRemovals(fs.readFileSync(path.join(ROOT, 'fixtures/cases/cleaned.json'), 'utf8'));
    assert.deepEqual([findRemoval(RUN, removals)?.by, findRemoval(RUN.slice(0, -1), removals)], ['sre@laptop', null]);
  });
});

describe('whether recover clean may remove anything', () => {
  const members = ['a', 'b', 'c'].map((id) => ({
    id,
    name: id,
    role: 'voter',
    healthy: true,
    version: '1',
    addresses: [],
  }));
  const whole = { clusterId: 'one', leader: 'a', members, pendingChange: null, removedIds: [] };
  const host = (name: string, list: object | null, more = {}) => ({
    name,
    identity: { id: name, name, address: null },
    isRunning: list !== null,
    state: list && { state: 'serving', memberId: name },
    cluster: observed(list && { list: { ...whole, ...list } }),
    ...more,
  });
  const withLast = (more: object) => ({ members: members.with(2, { ...members[2]!, ...more }) });
  const illness = (hosts: object[], difference: string | null = null) =>
    findIllness(hosts as never, observed(difference), undefined) ?? 'none';

  it('takes a run that still checks its source, an undo and a drill for open, however whole the cluster looks', () => {
    const isOpen = (kind: 'recovery' | 'drill', event: string, open = true) =>
      needsItsData({ kind, isOpen: open, lines: [{ at: '', event }] });
    assert.deepEqual(
      [isOpen('recovery', 'full-strength'), isOpen('recovery', 'undoing'), isOpen('drill', 'run')],
      [true, true, true],
    );
    assert.deepEqual([isOpen('recovery', 'serving'), isOpen('recovery', 'full-strength', false)], [false, false]);
  });

  it('needs one cluster whose members all work and agree, also those on no named host', () => {
    assert.equal(illness([host('a', {}), host('b', {})]), 'none');
    assert.match(illness([host('a', null)]), /no cluster serves/);
    assert.match(illness([host('a', {}), host('b', { clusterId: 'two' })]), /different clusters/);
    assert.match(illness([host('a', withLast({ healthy: false }))]), /c does not work/);
    assert.match(illness([host('a', withLast({ version: '2' }))]), /different versions/);
    assert.match(illness([host('a', {})], 'their hash differs'), /different data/);
    assert.match(illness([host('a', { alarms: ['CORRUPT'] })]), /alarm/);
    assert.match(illness([host('a', {}), host('stranger', null)]), /no member of it serves on stranger/);
    assert.match(illness([host('a', {}, { lostFiles: observed([{}]) })]), /deleted while it runs/);
  });
});

describe('what recover clean finds in files', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const shell = {
    name: 'here',
    async run(script: string, args: readonly string[] = []) {
      const { status, stdout, stderr } = spawnSync('sh', ['-c', script, 'sh', ...args], { encoding: 'utf8' });
      return { code: status ?? 1, stdout, stderr };
    },
  };
  let root: string;
  const at = (file: string): string => path.join(root, file);
  const write = (file: string): void => {
    fs.mkdirSync(path.dirname(at(file)), { recursive: true });
    fs.writeFileSync(at(file), 'x');
  };
  const unpack = (archive: string) =>
    execFileSync('tar', ['xzf', path.join(ROOT, 'fixtures/releases', archive), '-C', root]);
  const list = async (dataDir: string) => sortLeftovers('a', await listLeftovers(shell, at(dataDir)), OWN);
  const findCase = async (isOwn: boolean) => {
    const known = { clusterId: null, members: [], upgrades: [], hasRun: () => isOwn, changeOfPlan: () => undefined };
    return (await findOnThisMachine({ caseDir: at('case'), history: at('none') }, known))[0]!;
  };
  beforeEach(() => (root = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'clean a ')))));
  afterEach(() => fs.rmSync(root, { recursive: true }));

  for (const release of ['0.2.0-1a525ec8', '0.5.0-e13928fb'])
    it(`recognises and removes the run of ${release}, and leaves the member and the operator's files`, async () => {
      unpack(`${release}/run.tgz`);
      write('case/notes.md');
      const found = await list('etcd-3');
      assert.deepEqual(
        found.map(({ kind }) => kind),
        ['journal', 'set-aside'],
      );
      await removeLeftovers(shell, [found[1]!.path]);
      assert.deepEqual(
        (await list('etcd-3')).map(({ kind }) => kind),
        ['journal'],
      );
      assert.ok(fs.existsSync(at('etcd-3/member/snap/db')));
      assert.equal((await findCase(false)).obstacle, NOT_OWN);
      const own = await findCase(true);
      assert.equal(own.obstacle, undefined);
      removeOnThisMachine(own);
      assert.deepEqual(fs.readdirSync(at('case')), ['notes.md']);
    });

  it("leaves a repository and the operator's files in the folders of a case, which may be the working directory", async () => {
    unpack('0.5.0-e13928fb/run.tgz');
    const theirs = [
      'backups/202701-etcd.snap',
      'backups/snapshots/1.json',
      'copies/etcd-20270101/db',
      'evidence/log.json',
    ];
    for (const file of theirs) write(`case/${file}`);
    assert.equal((await findCase(true)).holdsData, false);
    const { planId } = JSON.parse(fs.readFileSync(at('case/plan.json'), 'utf8'));
    for (const file of [`backups/${planId.slice(0, 6)}-a/db`, 'copies/a-0123abcd/db', 'copies/a-0123abcd.json'])
      write(`case/${file}`);
    const own = await findCase(true);
    assert.equal(own.holdsData, true);
    removeOnThisMachine(own);
    const left = fs.readdirSync(at('case'), { recursive: true, encoding: 'utf8' });
    assert.deepEqual(left.filter((file) => fs.statSync(at(`case/${file}`)).isFile()).toSorted(), theirs);
    assert.deepEqual(listCases({ caseDir: at('case'), history: at('none') }), []);
  });

  it('counts the age of data from when it was set aside, although a rename keeps its time', async () => {
    for (const [file, place] of [
      ['one', 'd.fenced'],
      ['two', 'd.ri/set-aside-0123ab'],
    ] as const) {
      for (const each of [`${file}/member/db`, 'd/db', 'd.ri/journal.ndjson']) write(each);
      fs.utimesSync(at(file), 0, 0);
      fs.renameSync(at(file), at(place));
    }
    const ages = (await list('d')).filter(({ kind }) => kind === 'set-aside').map(({ ageMs }) => ageMs < 3_600_000);
    assert.deepEqual(ages, [true, true]);
  });

  it("does not answer for the cluster of a profile with the removal of another cluster's case", () => {
    const env = {
      XDG_STATE_HOME: at('state'),
      XDG_CONFIG_HOME: at('config'),
      PATH: `${at('bin')}:${process.env['PATH']}`,
    };
    const removal = { at: new Date().toISOString(), by: 'sre', changes: [], cases: [at('case-a')] };
    for (const [file, text] of [
      ['state/raft-inspector/cleaned.json', JSON.stringify({ format: 1, removals: [removal] })],
      ['config/raft-inspector/config.yaml', 'profiles:\n  b: {host: [b-1]}\n'],
      ['bin/ssh', '#!/bin/sh\necho "ssh: connect to host b-1 port 22: Connection refused" >&2\nexit 255\n'],
    ] as const) {
      write(file);
      fs.writeFileSync(at(file), text);
    }
    fs.chmodSync(at('bin/ssh'), 0o755);
    ensureBuilt();
    for (const verb of ['status', 'undo', 'report']) {
      const say = (...words: string[]) => runProcess(['recover', verb, ...words, '--json'], { env, cwd: root }).stdout;
      assert.match(say(), /sre removed case-a|"removedBy": ?"sre"/, verb);
      assert.match(say('--profile', 'b'), /b-1/, verb);
    }
  });

  it('recognises the backup of single steps of 0.1.0, and keeps a case that is unfinished or damaged', async () => {
    unpack('0.1.0-f47823b/apply.tgz');
    assert.deepEqual((await list('etcd')).map(({ kind }) => kind).toSorted(), ['journal', 'set-aside']);
    unpack('0.5.0-e13928fb/run.tgz');
    const journal = fs.readFileSync(at('case/run.ndjson'), 'utf8');
    fs.writeFileSync(at('case/run.ndjson'), journal.replace(/.*"event":"done".*\n/, ''));
    assert.match((await findCase(true)).obstacle ?? '', /not finished/);
    fs.writeFileSync(at('case/run.ndjson'), `nonsense\n${journal}`);
    assert.match((await findCase(true)).obstacle ?? '', /cannot be read/);
  });

  it('follows no link, not even one that has appeared since the list, and spares an open file', async () => {
    for (const file of [
      'outside/data/db',
      'outside/.raft-inspector-raft/change-3/data/db',
      'd/.raft-inspector/change-1/data/db',
    ])
      write(file);
    for (const link of ['d/raft', 'd/.raft-inspector/change-2', 'd.raft-inspector'])
      fs.symlinkSync(at('outside'), at(link));
    const [data, ...links] = await list('d');
    assert.deepEqual(
      [data?.obstacle, ...links.map(({ obstacle }) => obstacle)],
      [undefined, IS_LINK, IS_LINK, IS_LINK],
    );
    const open = fs.openSync(`${data!.path}/db`, 'r');
    await assert.rejects(removeLeftovers(shell, [data!.path]), /is in use/).finally(() => fs.closeSync(open));
    fs.renameSync(at('d/.raft-inspector/change-1'), at('moved'));
    fs.symlinkSync(at('outside'), at('d/.raft-inspector/change-1'));
    await assert.rejects(removeLeftovers(shell, [data!.path]), /symbolic link/);
    assert.ok(fs.existsSync(at('outside/data/db')));
  });
});
