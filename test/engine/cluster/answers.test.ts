// The hosts are stand-ins, with described disks and servers that answer from a list.
import assert from 'node:assert/strict';
import { ClusterAnswers } from '../../../src/engine/cluster/answers.ts';
import { findStateDifference } from '../../../src/engine/cluster/compare-states.ts';
import { type DiskOn, DiskReader, type DiskRequest, examineDisk } from '../../../src/engine/cluster/disks/reader.ts';
import { lookAt, withRows } from '../../../src/engine/cluster/endpoints.ts';
import { observed } from '../../../src/engine/cluster/fact.ts';
import { UnreachableError } from '../../../src/engine/errors.ts';
import { endpointState } from '../../../src/engine/live/endpoint-state.ts';
import { productNamed } from '../../../src/engine/products/index.ts';
import { type DescribedDisk, member, type Stated, withState } from './described-disks.ts';

type Fetch = (name: string, request: DiskRequest) => Partial<DiskOn<unknown>> & Pick<DescribedDisk, 'evidence'>;

/** @param terms The term in which a server serves at each question, or null if it has no leader then. */
function answersFor(fetch: Fetch, terms: (number | null)[] = []): ClusterAnswers<string> {
  const identity = { id: null, name: null, address: null };
  const hosts = ['A', 'B'].map((name) => ({ name, server: name, identity, cluster: observed(null) }));
  let [nowMs, term] = [0, null as number | null];
  const cluster = {
    memberList: async () => ({ leader: 'A', term, commitIndex: 77 }),
    probe: async () => {},
    close: async () => {},
  };
  const probes = {
    clock: { nowMs: () => nowMs, pause: async (ms: number) => void (nowMs += ms) },
    disks: new DiskReader(
      async (host: { name: string }, request) => ({ host, fault: null, ...fetch(host.name, request) }) as never,
    ),
    ask: async () => endpointState('a:1', { state: (term = terms.shift() ?? null) === null ? 'no-leader' : 'serving' }),
    open: async () => cluster,
  };
  const loadHousekeepingTest = async () => (command: Uint8Array) => Buffer.from(command).toString().endsWith('h');
  return new ClusterAnswers(hosts as never, { recovery: { loadHousekeepingTest } } as never, probes as never);
}

/** The end of a longer log. */
const PARTLY: Stated = { reading: { wantLogFrom: () => {} } };
const unreadable = (): never => {
  throw new UnreachableError('the host is gone', '');
};

describe('the answers about stand-in hosts', () => {
  const host = { host: 'A' };

  it("call a disk unwritten only if its whole log is there, and is the servers' own work", async () => {
    const isUnwritten = async (disk: ReturnType<Fetch>): Promise<boolean> => {
      const answers = answersFor(() => disk);
      await answers.disk(host);
      return answers.unwritten(host);
    };
    const own = member('A', '2:1-1 2:2-9h', { entry: (index) => index === 1 && { kind: 'confChange' } });
    assert.equal(await isUnwritten(own), true);
    const damaged = { ...own, reading: { ...own.reading, records: () => [{ type: 'damage' }].values() as never } };
    const others = [member('A', '2:1-8h 2:9-9'), member('A', '2:2-9h'), member('A', ''), damaged];
    for (const disk of [...others, { ...own, reading: null }, { ...own, fault: 'it is damaged' }])
      assert.equal(await isUnwritten(disk), false);
  });

  it('give the position of a server only while it serves', async () => {
    const answers = answersFor(unreadable, [4, null]);
    assert.deepEqual(await answers.position(host), observed({ commitIndex: 77, term: 4 }));
    assert.equal((await answers.position(host)).isKnown, false);
    assert.equal((await answers.states({ hosts: ['A', 'B'] })).isKnown, false);
  });

  it('believe in a leader that is seen three times in a row in one term', async () => {
    const isSteady = (...terms: (number | null)[]) => answersFor(unreadable, terms).leader({ hosts: ['A'] });
    assert.equal(await isSteady(null, 3, 4, 4, 4), true);
    for (const terms of [[], [4, 4], [4, 4, null, 4], [3, 4, 5, 6]]) assert.equal(await isSteady(...terms), false);
  });

  it('read the whole log of a forced member, and do not take an unread one for sound', async () => {
    const cutCommands = { from: 5, to: 6 };
    const forced = answersFor((_, { logFrom }) =>
      logFrom > 0
        ? member('A', '2:8-9', PARTLY)
        : member('A', '2:1-9', { reading: { mayBeAheadOfLog: true, cutCommands } }),
    );
    assert.deepEqual([await forced.aheadOfLog(host), await forced.cutCommands(host)], [observed(true), cutCommands]);
    assert.deepEqual(await answersFor(() => member('A', '2:1-9')).aheadOfLog(host), observed(false));
    for (const fetch of [unreadable, () => ({ ...member('A', '2:1-9'), reading: null })]) {
      const answers = answersFor(fetch);
      assert.deepEqual([(await answers.aheadOfLog(host)).isKnown, await answers.cutCommands(host)], [false, null]);
    }
  });

  it('compare whole logs if their ends have parted, and nothing if one cannot be fetched', async () => {
    const compare = async (readLog: Fetch) => {
      const answers = answersFor((name, request) =>
        request.part === 'log' ? readLog(name, request) : member(name, name === 'A' ? '2:21-30x' : '2:21-30', PARTLY),
      );
      await answers.disk({ host: 'B' });
      return (await answers.history({ host: 'A', survivor: 'B' })).unshared;
    };
    const whole = await compare((name) => member(name, name === 'A' ? '2:1-10 2:11-30x' : '2:1-30'));
    assert.deepEqual(whole, observed({ from: 11, to: 30, count: 20, isCommitted: true }));
    assert.equal((await compare(unreadable)).isKnown, false);
  });
});

describe('the fetching of described disks', () => {
  /** A host gives the last five entries of its log, unless it is asked for more. Returns where the logs begin. */
  async function readTogether(...logs: [last: number, stated?: Stated, branch?: string][]): Promise<number[]> {
    const reader = new DiskReader(async (host: number, { logFrom }) => {
      const [last, stated, branch = ''] = logs[host]!;
      const first = Math.max(1, Math.min(last - 4, logFrom));
      return {
        host,
        fault: null,
        hasOnlyDefaults: false,
        ...member('ABC'[host]!, `2:${first}-${last}${branch}`, { ...PARTLY, ...stated }),
      };
    });
    const disks = await Promise.all(logs.map((_, host) => reader.read(host)));
    return disks.map(({ evidence }) => evidence.report.log.firstIndex);
  }

  it('reaches back to entries that all have committed', async () => {
    assert.deepEqual(await readTogether([100], [50]), [42, 42]);
  });

  it('takes whole logs if their contents differ or one was restored', async () => {
    assert.deepEqual(await readTogether([100], [50, {}, 'x']), [1, 1]);
    assert.deepEqual(await readTogether([100], [50, { restored: true }]), [1, 1]);
  });

  it('fetches no more for a disk that no client has written to', async () => {
    assert.deepEqual(await readTogether([100], [50, withState(50, 1)]), [96, 46]);
  });

  it('takes a disk for one with only defaults if it is alone and its product says so', async () => {
    const isDefault = async (voters: string[], answer: boolean | null): Promise<boolean> => {
      const { reading } = member('A', '2:1-9', { configurations: [[0, ...voters]] });
      const opened = { kind: 'reading', label: 'A', reading, directory: '/nonexistent' };
      const etcd = productNamed('etcd');
      const holdsOnlyDefaults = answer === null ? undefined : async () => answer;
      const product = { ...etcd, recovery: { ...etcd.recovery, holdsOnlyDefaults } };
      return (await examineDisk(opened as never, product as never, 'test')).hasOnlyDefaults;
    };
    const found = [
      isDefault(['A'], true),
      isDefault(['A'], false),
      isDefault(['A'], null),
      isDefault(['A', 'B'], true),
    ];
    assert.deepEqual(await Promise.all(found), [true, false, false, false]);
  });
});

describe('a stand-in cluster', () => {
  const voter = (id: string, more = {}) => ({
    id,
    name: id,
    addresses: [],
    role: 'voter',
    healthy: true,
    version: '3.5.1',
    ...more,
  });

  it('is asked for signs of life with the answers of only those members that serve', async () => {
    const members = [voter('a', { isLeader: true }), voter('b'), voter('c', { healthy: false })];
    let serving: string[] = [];
    const cluster = {
      memberList: async () => ({ leader: 'a', members, failuresTolerated: 0 }),
      findSilent: async (
        _list: unknown,
        _ids: unknown,
        { askFollowers }: { askFollowers: () => Promise<Map<string, unknown>> },
      ) => {
        serving = [...(await askFollowers()).keys()];
        return [];
      },
    };
    const ask = async (id: string) => endpointState(id, { memberId: id, state: id === 'b' ? 'no-leader' : 'serving' });
    await lookAt(cluster as never, { endpoints: ['a', 'b'], ask, hosts: null }, 5000);
    assert.deepEqual(serving, ['a']);
  });

  it('counts a member of unknown health as up only if it serves, while there is a leader', () => {
    const list = {
      leader: 'a',
      members: [voter('a'), voter('b', { healthy: false, isUnknown: true })],
      failuresTolerated: 0,
    };
    const healthy = (['serving', 'no-leader', 'silent'] as const).map((state) => {
      const row = { ...endpointState('b:1', { memberId: 'b', state }), host: null };
      return withRows(list as never, [row]).members[1]!.healthy;
    });
    assert.deepEqual(healthy, [true, false, false]);
  });

  for (const [state, expected] of [
    ['serving', { failuresTolerated: 1, hasWaited: true }],
    ['closed', { failuresTolerated: 0, hasWaited: false }],
  ] as const)
    it(`${expected.hasWaited ? 'waits' : 'does not wait'} for the first report of a member that is ${state}`, async () => {
      const listWith = (third: object, failuresTolerated: number) => ({
        leader: 'a',
        members: [voter('a'), voter('b'), voter('c', third)],
        failuresTolerated,
      });
      let reads = 0;
      const memberList = async () =>
        (reads += 1) === 1 ? listWith({ healthy: false, isUnknown: true }, 0) : listWith({}, 1);
      const ask = async (id: string) => endpointState(id, { memberId: id, state: id === 'c' ? state : 'serving' });
      const { list } = await lookAt({ memberList } as never, { endpoints: ['a', 'b', 'c'], ask, hosts: null }, 5000);
      assert.deepEqual({ failuresTolerated: list?.failuresTolerated, hasWaited: reads > 1 }, expected);
    });

  it('is shown with the host of each endpoint if it gives no list', async () => {
    const servers = ['a', 'b'].map((name) => ({ host: { name }, facts: { name } }));
    const hosts = {
      servers,
      unusable: [],
      access: { endpoint: ({ host }: { host: { name: string } }) => `${host.name}:1` },
    };
    const ask = async (endpoint: string) => endpointState(endpoint, { state: 'no-leader' });
    const { rows } = await lookAt(
      { memberList: async () => unreadable() } as never,
      { endpoints: ['b:1'], ask, hosts },
      5000,
    );
    assert.deepEqual(
      rows.map(({ host, name }) => [host, name]),
      [['b', 'b']],
    );
  });

  it('has equal states only if every voter has given the same hash of the same moment', async () => {
    const judge = async (hashes: (() => never) | object[], second = {}): Promise<string> => {
      const list = { leader: 'a', members: [voter('a'), voter('b', second), voter('c')] };
      const stateHashes = async () =>
        typeof hashes === 'function'
          ? hashes()
          : hashes.map((more, n) => ({ id: 'abc'[n], memberId: 'abc'[n], hash: '1', revision: 5, index: 9, ...more }));
      const found = await findStateDifference({ stateHashes } as never, list as never);
      return found.isKnown ? (found.value === null ? 'equal' : 'different') : 'unknown';
    };
    assert.deepEqual([await judge([{}, {}, {}]), await judge([{}, {}, { hash: '2' }])], ['equal', 'different']);
    const doubtful = [
      judge([{}, {}]),
      judge([{}, {}, { revision: 6 }]),
      judge(unreadable),
      judge([{}, {}, {}], { version: '3.6.0' }),
    ];
    assert.deepEqual(await Promise.all(doubtful), ['unknown', 'unknown', 'unknown', 'unknown']);
  });

  it('without hashes has equal states only if no server differs from the leader, and none is in doubt', async () => {
    const judge = (answer: object) =>
      findStateDifference(
        { compareWithLeader: async () => answer } as never,
        { members: [voter('a'), voter('b')] } as never,
      );
    assert.deepEqual(await judge({ differing: [] }), observed(null));
    assert.equal((await judge({ differing: [], doubt: 'b does not answer' })).isKnown, false);
    assert.deepEqual((await judge({ differing: [{ endpoint: 'b:1', what: 'keys' }] })).oddEndpoints, ['b:1']);
  });
});
