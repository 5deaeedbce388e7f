import { change, type CheckBench, configurationOf, writeOf } from './check-bench.ts';
import { type CheckCase, itCatches, positionAt, snapshotAt } from './check-cases.ts';

const cases: readonly CheckCase[] = [
  {
    name: 'I11: an acknowledgement beyond the disk',
    rule: 'I11',
    run: (bench) =>
      bench.send({
        kind: 'append-reply',
        from: 'n3',
        to: 'n1',
        term: 2,
        number: 1,
        incarnation: 1,
        result: { kind: 'stored', match: 2 },
      }),
  },
  {
    name: 'I11: an acknowledgement in a term the disk does not know',
    rule: 'I11',
    run: (bench) =>
      bench.send({
        kind: 'append-reply',
        from: 'n3',
        to: 'n1',
        term: 2,
        number: 1,
        incarnation: 1,
        result: { kind: 'stored', match: 1 },
      }),
  },
  {
    name: 'I11: a vote that is not stored',
    rule: 'I11',
    run: (bench) =>
      bench.send({ kind: 'vote-reply', from: 'n3', to: 'n1', term: 2, phase: 'vote', campaign: 1, isGranted: true }),
  },
  {
    name: 'I11: a candidacy that is not stored',
    rule: 'I11',
    run: (bench) =>
      bench.send({
        kind: 'vote',
        from: 'n3',
        to: 'n1',
        term: 3,
        phase: 'vote',
        campaign: 1,
        lastEntry: { index: 1, term: 1 },
        isTransfer: false,
      }),
  },
  {
    name: 'I11: a durable index beyond the disk',
    rule: 'I11',
    run: (bench) =>
      bench.send({ kind: 'heartbeat-reply', from: 'n3', to: 'n1', term: 2, round: 1, incarnation: 1, durableIndex: 2 }),
  },
  {
    name: 'I11: a core that is told of more than the disk holds',
    rule: 'I11',
    run: (bench) => {
      const disk = bench.state('n3').disk;
      bench.step('n3', { term: 2 }, { term: 2, disk: { ...disk, durable: 2 } }, {}, { kind: 'written', write: 1 });
    },
  },
  {
    name: 'I12: a change before the last one is committed',
    rule: 'I12',
    run: (bench) => {
      bench.step(
        'n1',
        { role: 'leader', term: 2, commit: 2 },
        { role: 'leader', term: 2, commit: 2 },
        { write: writeOf({ entries: [change(3, 2, configurationOf(['n1', 'n2', 'n3', 'l1']))] }) },
      );
      bench.step(
        'n1',
        { role: 'leader', term: 2, commit: 2 },
        { role: 'leader', term: 2, commit: 2 },
        { write: writeOf({ entries: [change(4, 2, configurationOf(['n1', 'n2', 'n3']))] }) },
      );
    },
  },
  {
    name: 'I12: a change before anything of the own term is committed',
    rule: 'I12',
    run: (bench) =>
      bench.step(
        'n1',
        { role: 'leader', term: 2, commit: 1 },
        { role: 'leader', term: 2, commit: 1 },
        { write: writeOf({ entries: [change(3, 2, configurationOf(['n1', 'n2', 'n3', 'l1']))] }) },
      ),
  },
  {
    name: 'I12: two voters at once',
    rule: 'I12',
    run: (bench) =>
      bench.step(
        'n1',
        { role: 'leader', term: 2, commit: 2 },
        { role: 'leader', term: 2, commit: 2 },
        { write: writeOf({ entries: [change(3, 2, configurationOf(['n1']))] }) },
      ),
  },
  {
    name: 'I13: a configuration that is not the newest in the log',
    rule: 'I13',
    run: (bench) =>
      bench.step(
        'n1',
        { role: 'leader', term: 2, commit: 2 },
        { role: 'leader', term: 2, commit: 2, configurations: [] },
      ),
  },
  {
    name: 'I13: a configuration with other members than its entry',
    rule: 'I13',
    run: (bench) =>
      bench.step(
        'n1',
        { role: 'leader', term: 2, commit: 2 },
        {
          role: 'leader',
          term: 2,
          commit: 2,
          configurations: [{ index: 1, configuration: configurationOf(['n1', 'n2']) }],
        },
      ),
  },
  {
    name: 'I15: a read without a round',
    rule: 'I15',
    run: (bench) => {
      const leads = { role: 'leader', term: 2, commit: 2 } as const;
      bench.step('n1', leads, leads, { reads: [{ id: 1, kind: 'accepted', value: 2 }] }, { kind: 'read', id: 1 });
    },
  },
  {
    name: 'I15: a round that began before the read',
    rule: 'I15',
    run: (bench) => {
      const leads = { role: 'leader', term: 2, commit: 2 } as const;
      bench.step('n1', leads, leads, {
        messages: [
          {
            kind: 'heartbeat',
            from: 'n1',
            to: 'n2',
            term: 2,
            commit: 1,
            round: 1,
            newest: 0,
            doubtMs: 0,
            hasAmnesia: false,
          },
        ],
      });
      bench.step('n1', leads, leads, {}, { kind: 'read', id: 1 });
      bench.receive(
        'n1',
        { kind: 'heartbeat-reply', from: 'n2', to: 'n1', term: 2, round: 1, incarnation: 1, durableIndex: 2 },
        leads,
        leads,
        { reads: [{ id: 1, kind: 'accepted', value: 2 }] },
      );
    },
  },
  {
    name: 'I15: a round that a learner confirmed',
    rule: 'I15',
    run: (bench) => {
      const leads = { role: 'leader', term: 2, commit: 2 } as const;
      bench.step(
        'n1',
        leads,
        leads,
        {
          messages: [
            {
              kind: 'heartbeat',
              from: 'n1',
              to: 'l1',
              term: 2,
              commit: 1,
              round: 1,
              newest: 0,
              doubtMs: 0,
              hasAmnesia: false,
            },
          ],
        },
        { kind: 'read', id: 1 },
      );
      bench.receive(
        'n1',
        { kind: 'heartbeat-reply', from: 'l1', to: 'n1', term: 2, round: 1, incarnation: 1, durableIndex: 1 },
        leads,
        leads,
        { reads: [{ id: 1, kind: 'accepted', value: 2 }] },
      );
    },
  },
  {
    name: 'I15: a read before the own term committed anything',
    rule: 'I15',
    run: (bench) => {
      const leads = { role: 'leader', term: 2, commit: 1 } as const;
      bench.step(
        'n1',
        leads,
        leads,
        {
          messages: [
            {
              kind: 'heartbeat',
              from: 'n1',
              to: 'n2',
              term: 2,
              commit: 1,
              round: 1,
              newest: 0,
              doubtMs: 0,
              hasAmnesia: false,
            },
          ],
        },
        { kind: 'read', id: 1 },
      );
      bench.receive(
        'n1',
        { kind: 'heartbeat-reply', from: 'n2', to: 'n1', term: 2, round: 1, incarnation: 1, durableIndex: 2 },
        leads,
        leads,
        { reads: [{ id: 1, kind: 'accepted', value: 1 }] },
      );
    },
  },
  {
    name: 'I15: a follower that answers without asking the leader',
    rule: 'I15',
    run: (bench) =>
      bench.step(
        'n2',
        { term: 2 },
        { term: 2 },
        { reads: [{ id: 1, kind: 'accepted', value: 2 }] },
        { kind: 'read', id: 1 },
      ),
  },
  {
    name: 'I15: an answer that lacks an acknowledged write',
    rule: 'I15',
    run: (bench) =>
      bench.clients.read('n1', { id: 'c1:1', k: 'k', level: 'linearizable', floor: 2, token: 0 }, 1, null),
  },
  {
    name: 'I15: a value the key does not have there',
    rule: 'I15',
    run: (bench) => bench.clients.read('n1', { id: 'c1:1', k: 'k', level: 'stale', floor: 0, token: 0 }, 2, 'x'),
  },
  {
    name: 'I16: a session that goes back',
    rule: 'I16',
    run: (bench) => bench.clients.read('n1', { id: 'c1:1', k: 'k', level: 'follower', floor: 0, token: 2 }, 1, null),
  },
  {
    name: 'I17: an envelope of another lineage that is not refused',
    rule: 'I17',
    run: (bench) => {
      const body = { kind: 'timeout-now', from: 'n1', to: 'n2', term: 2 } as const;
      bench.board.arriving(
        bench.member('n2'),
        { clusterId: 'other', generation: 1, from: 'n1', to: 'n2', version: 1, maxFeatureLevel: 1, body },
        true,
      );
      bench.board.arrived(bench.member('n2'));
    },
  },
  {
    name: 'I17: a message for somebody else in the core',
    rule: 'I17',
    run: (bench) =>
      bench.receive('n2', { kind: 'timeout-now', from: 'n1', to: 'n3', term: 2 }, { term: 2 }, { term: 2 }),
  },
  { name: 'I18: a leader by one vote of three', rule: 'I18', run: (bench) => bench.elect('n1', 3, ['n1']) },
  { name: 'I18: a leader by the vote of a learner', rule: 'I18', run: (bench) => bench.elect('n1', 3, ['n1', 'l1']) },
  {
    name: 'I18: a learner that campaigns',
    rule: 'I18',
    run: (bench) => bench.step('l1', { term: 2 }, { role: 'pre-candidate', term: 2 }),
  },
  {
    name: 'I19: a snapshot of a state nobody was in',
    rule: 'I19',
    run: (bench) => bench.board.applies.snapshotAt(bench.member('n1'), 2, 'cc'),
  },
  {
    name: 'I19: a snapshot of an entry that is not committed',
    rule: 'I19',
    run: (bench) =>
      bench.step(
        'n1',
        { role: 'leader', term: 2, commit: 2 },
        { role: 'leader', term: 2, commit: 2 },
        {},
        { kind: 'snapshot-taken', snapshot: positionAt(3, 2) },
      ),
  },
  {
    name: 'I20: a log that begins behind its snapshots',
    rule: 'I20',
    run: (bench) => bench.store('n1', { base: { index: 2, term: 2 } }),
  },
  {
    name: 'I20: a named snapshot without a durable file',
    rule: 'I20',
    run: (bench) => {
      bench.snapshotSize = null;
      bench.store('n1', { snapshots: [snapshotAt(2, 2)] });
    },
  },
  {
    name: 'I21: an acknowledgement after a failed commit',
    rule: 'I21',
    run: (bench) => {
      bench.member('n2').hasFailedCommit = true;
      bench.send({
        kind: 'append-reply',
        from: 'n2',
        to: 'n1',
        term: 2,
        number: 1,
        incarnation: 1,
        result: { kind: 'stored', match: 2 },
      });
    },
  },
  {
    name: 'I24: more under way than the limit',
    rule: 'I24',
    run: (bench) => {
      const inflight = Array.from({ length: 65 }, (_, at) => ({ number: at, last: 2, bytes: 1 }));
      const peer = { id: 'n2', inflight, inflightBytes: 65 };
      const leading = { peers: [peer], waitingReads: null, readRounds: [], transfer: null } as unknown as NonNullable<
        ReturnType<CheckBench['state']>['leading']
      >;
      bench.step('n1', { role: 'leader', term: 2, commit: 2 }, { role: 'leader', term: 2, commit: 2, leading });
    },
  },
];

describe('checkers of the simulator, I11 to I24', () => itCatches(cases));
