// Courses for which the words of test/testdata/courses are not enough. A case replaces single facts or answers.
import assert from 'node:assert/strict';
import { observed } from '../../../src/engine/cluster/fact.ts';
import { describeLoss, pickAmong, type RankedDisk, Rankings } from '../../../src/engine/cluster/rankings.ts';
import { decideCourse } from '../../../src/engine/cluster/situation/decide.ts';
import type { Decision } from '../../../src/engine/cluster/situation/decision.ts';
import { type CourseFacts, type DiskFacts, keyOf, type Question } from '../../../src/engine/cluster/situation/facts.ts';
import { provenCluster } from '../../../src/engine/cluster/view.ts';
import { member } from './described-disks.ts';
import { Described } from './described-hosts.ts';

interface Changes {
  readonly facts?: (facts: CourseFacts) => Partial<CourseFacts>;
  /** Returns undefined for the questions that the hosts answer as they are described. */
  readonly answer?: (question: Question, described: Described) => unknown;
}

function decide(lines: readonly string[], changes: Changes = {}) {
  const described = new Described(lines.join('\n'));
  const facts = { ...described.facts, ...changes.facts?.(described.facts) };
  const answers = new Map<string, unknown>();
  for (;;) {
    const result = decideCourse(facts, answers);
    if (!('questions' in result)) return { ...result.decision, obstacles: result.forecast.obstacles };
    for (const question of result.questions)
      answers.set(keyOf(question), changes.answer?.(question, described) ?? described.answer(question));
  }
}

const show = ({ situation, hosts }: Decision): string => `${situation}: ${hosts.map(({ action }) => action).join(' ')}`;

describe('a course for described hosts', () => {
  it('claims no loss of "none" while a person has to decide', () => {
    const { situation, loss } = decide(['host a log=2:1-40', 'host b log=2:1-40 cluster=c2']);
    assert.deepEqual([situation, loss.verdict], ['conflict', 'possible']);
  });

  it('does not count a member that the newest configuration has removed towards a majority', () => {
    const hosts = [
      'host a log=2:1-40 voters=a,b,c,d,e index=9',
      'host f log=2:1-30 voters=a,b,f',
      'elsewhere b life=lives',
    ];
    assert.equal(show(decide(hosts)), 'recover: recover rejoin');
  });

  it("takes the address of a member from the newest configuration, and not from that member's own", () => {
    const withOldAddress = ({ evidence, ...rest }: DiskFacts): DiskFacts => {
      for (const each of evidence.report.confState!.members) if (each.id === 'b') each.addresses = ['10.0.0.99:2380'];
      return { evidence, ...rest };
    };
    const answer: Changes['answer'] = (question, described) =>
      question.kind === 'disk' && question.about.host === 'b'
        ? withOldAddress(described.answer(question) as DiskFacts)
        : undefined;
    assert.equal(show(decide(['host a log=2:1-40', 'host b log=2:1-30'], { answer })), 'start: start start');
  });

  it('does not count on the log of a moved member, which takes no part in the election', () => {
    const hosts = [
      'product consul',
      'host a log=2:1-40',
      'host b log=2:1-40',
      'host c log=2:1-45 commit=40 recorded=10.0.0.99:2380',
    ];
    const decision = decide(hosts);
    assert.deepEqual(
      [show(decision), decision.survivors, decision.loss.verdict],
      ['start: start start start', ['a', 'b'], 'possible'],
    );
  });

  it('adds a member again that serves at another address than the recorded one, unless the product learns that', () => {
    const facts = ({ hosts }: CourseFacts) => {
      for (const host of hosts) Object.assign(provenCluster(host)!.list.members[2]!, { movedTo: '10.0.0.99:2380' });
      return { hosts };
    };
    const hosts = ['host a state=serving leader', 'host b state=serving', 'host c state=serving'];
    assert.deepEqual(
      [[], ['product consul']].map((product) => show(decide([...product, ...hosts], { facts }))),
      ['replace: keep keep rejoin', 'healthy: keep keep keep'],
    );
  });

  it('does not call a cluster healthy if only a follower reports that the states differ', () => {
    assert.equal(
      decide(['host a state=serving leader', 'host b state=serving diverged', 'host c state=serving']).dispute?.about,
      'states',
    );
  });

  it('restores with the logs of all hosts, and names the old voters of the newest configuration that is known', () => {
    const asked: unknown[] = [];
    const answer: Changes['answer'] = (question, described) => {
      if (question.kind === 'restore') asked.push(question.about);
      if (question.kind !== 'disk' || question.about.host !== 'a') return undefined;
      const disk = described.answer(question) as DiskFacts;
      disk.evidence.report.confState = null;
      return disk;
    };
    const { oldVoters } = decide(
      ['host a log=2:1-40 damaged', 'host b log=2:1-40 voters=a,b,d index=0 damaged', 'snapshot index=40'],
      { answer },
    );
    assert.deepEqual([oldVoters?.rebuild, oldVoters?.voters.map(({ id }) => id)], ['restore', ['d']]);
    assert.deepEqual(asked, [{ hosts: ['a', 'b'], rival: null }]);
  });

  it('names the old voters of the source, and not those of a change that another disk has never committed', () => {
    const { source, oldVoters } = decide([
      'host a log=2:1-30,3:31-40 voters=a,b,c,d,e',
      'host b log=2:1-35 commit=30 voters=a,b,c,d,e,f index=35',
    ]);
    assert.deepEqual([source, oldVoters?.voters.map(({ id }) => id)], ['a', ['c', 'd', 'e']]);
  });

  it('replaces a server on deleted files only if it is proven to hold what the others do', () => {
    const hosts = [
      'host a state=serving leader',
      'host b state=serving',
      'host c state=serving deleted',
      'flags replace=c',
    ];
    assert.equal(show(decide(hosts)), 'replace: keep keep rejoin');
    const answer = ({ kind }: Question) => (kind === 'states' ? observed('their hashes differ') : undefined);
    assert.match(decide(hosts, { answer }).conflict?.message ?? '', /a stop may lose writes/);
  });

  it('advises to replace a server that differs from its leader only if the cluster can do without it', () => {
    const hintFor = (odd: string, more = ''): string | undefined => {
      const answer = ({ kind }: Question) =>
        kind === 'states' ? { ...observed('their keys differ'), oddEndpoints: [odd] } : undefined;
      return decide([`host a state=serving leader ${more}`, `host b state=serving ${more}`], { answer }).conflict?.hint;
    };
    assert.match(hintFor('b')!, /Then add --replace b$/);
    for (const hint of [hintFor('b', 'down=c'), hintFor('elsewhere')])
      assert.match(hint!, /Then save the leader's data/);
  });

  it('rewinds a cluster to a backup with other ids only if the repository knows it, whatever its addresses', () => {
    const hosts = ['host a state=serving leader', 'host b state=serving', 'host c state=serving'];
    const backup = 'snapshot index=20 revision=10 shipped=50 replay=30 until=30 voters=x,y,z';
    const refusalAt = (address: string, flags = '', kin = 'x') =>
      decide([...hosts, `${backup} kin=${kin}`, `flags replace=a,b,c${flags}`], {
        facts: (facts) => ({
          backup: { ...facts.backup!, snapshot: { ...facts.backup!.snapshot, peerAddresses: { x: [address] } } },
        }),
      }).conflict?.message.split(':')[0];
    assert.equal(refusalAt('10.0.0.1:2380'), 'other-cluster');
    assert.equal(refusalAt('10.9.0.1:2380', '', 'a'), undefined);
    assert.equal(refusalAt('10.9.0.1:2380'), 'other-cluster');
    assert.equal(refusalAt('10.9.0.1:2380', ' override=other-cluster'), undefined);
  });

  it('offers no override for a majority on silent nodes while that majority still answers', () => {
    const pods = ['a', 'b', 'c'].map((name) => ({
      name,
      node: name,
      wasRunning: true,
      standing: name === 'a' ? 'stopped' : 'node-lost',
    }));
    const decideFor = (life: string) =>
      decide(
        ['host a log=2:1-40', 'missing b', 'missing c', 'elsewhere b life=unidentified', `elsewhere c life=${life}`],
        { facts: () => ({ workload: { title: 'the set', pods, leftClaims: [] } as never }) },
      );
    assert.match(decideFor('unidentified').conflict!.hint, /^Do not rebuild the cluster/);
    // The whole course is shown together with the question.
    const { situation, obstacles } = decideFor('silent');
    assert.deepEqual([situation, obstacles.length], ['recover', 1]);
    assert.match(obstacles[0]!.hint, /--override nodes-unreachable/);
  });
});

describe('a course for a described host with damaged data', () => {
  /** Unless `result` is hopeless, the entries of `a` up to 40 can be salvaged. */
  function decideWith(allowed: 'exact' | 'partial' | undefined, result: string, ...more: string[]): Decision {
    const answer: Changes['answer'] = (question, described) => {
      if (question.kind !== 'salvage') return undefined;
      if (result === 'hopeless') return { best: null, hopeless: ['Nothing is left.'] };
      const salvage = { result, lastEntry: { term: 2, index: 40 }, keys: [], ranges: [], losses: [] };
      const disk = {
        ...(described.answer({ kind: 'disk', about: { host: 'a' } }) as DiskFacts),
        host: described.facts.hosts[0],
        reading: null,
      };
      const pick = pickAmong([disk as RankedDisk], {}, { label: 'a', salvage } as never);
      return { best: { label: 'a', salvage, outcome: pick.outcome, loss: describeLoss(pick) }, hopeless: [] };
    };
    const facts = ({ flags }: CourseFacts) => ({ flags: { ...flags, ...(allowed && { salvage: allowed }) } });
    return decide(['host a log=2:1-40 damaged', 'host b', ...more], { answer, facts });
  }
  const outcomeOf = ({ situation, salvage, offersSalvage }: Decision): string =>
    [situation, salvage?.result, offersSalvage && 'offered'].filter(Boolean).join(', ');

  it('uses a partial salvage only if that is allowed, and never calls its loss "none"', () => {
    const used = [decideWith('exact', 'exact'), decideWith('partial', 'partial')];
    assert.deepEqual(used.map(outcomeOf), ['recover, exact', 'recover, partial']);
    for (const { loss, source } of used) assert.deepEqual([source, loss.verdict], ['a', 'possible']);
    const offered = decideWith('exact', 'partial');
    assert.deepEqual(
      [outcomeOf(offered), outcomeOf(decideWith(undefined, 'exact'))],
      ['conflict, offered', 'conflict'],
    );
    assert.match(offered.conflict!.hint, /^To see and use what can be salvaged from a.*Restore a backup/);
  });

  it('does not salvage a host that --keep does not name, or for an installer', () => {
    assert.deepEqual(
      ['a', 'b'].map((host) => outcomeOf(decideWith('exact', 'exact', `flags keep=${host}`))),
      ['recover, exact', 'conflict'],
    );
    assert.equal(outcomeOf(decideWith('exact', 'exact', 'product etcd installer=k3s')), 'conflict');
  });

  it('prefers a backup only if that gets as far', () => {
    const beside = (words: string): string => outcomeOf(decideWith('exact', 'exact', `snapshot ${words}`));
    const backups = ['index=39', 'index=40', 'index=10 shipped=40', 'index=10 replay=40'];
    assert.deepEqual(backups.map(beside), ['recover, exact', 'restore', 'restore', 'restore']);
  });

  it('says before a restore what could be salvaged instead, or why nothing can', () => {
    const [offered, hopeless] = ['partial', 'hopeless'].map((result) =>
      decideWith('exact', result, 'snapshot index=10'),
    );
    assert.deepEqual(
      [outcomeOf(offered!), outcomeOf(hopeless!), hopeless!.risks],
      ['restore, offered', 'restore', ['Nothing is left.']],
    );
    assert.match(offered!.risks.join(), /add --salvage/);
    assert.match(decideWith('exact', 'hopeless').conflict!.hint, /^Nothing is left\. Restore a backup/);
  });
});

describe('the rankings of described disks', () => {
  class DescribedRankings extends Rankings<RankedDisk> {
    constructor(label: string, log: string) {
      super({ recovery: {} } as never);
      this.add(label, log);
    }

    add(label: string, log: string, lastWritten: string | null = null): void {
      const host = { name: label, identity: { id: null, name: null, address: null } };
      this.disks.set(label, { ...member(label, log, { lastWritten }), fault: null, host } as never);
    }
  }

  it('take a member without a vote for the source only on request', async () => {
    const rankings = new DescribedRankings('X', '2:1-20');
    const sources = [
      await rankings.ranking({ hosts: ['X'] }),
      await rankings.ranking({ hosts: ['X'], admitsNonVoters: true }),
    ];
    assert.deepEqual(
      sources.map(({ outcome }) => outcome.report.source),
      [null, 'X'],
    );
  });

  it("take every command for a client's write if the product cannot tell its own", async () => {
    const rankings = new DescribedRankings('B', '2:1-18');
    rankings.add('A', '2:1-20');
    const { unshared } = await rankings.history({ host: 'A', survivor: 'B' });
    assert.deepEqual(unshared, observed({ from: 19, to: 20, count: 2, isCommitted: true }));
  });

  it('say from which time on writes may be lost', async () => {
    const rankings = new DescribedRankings('B', '');
    rankings.add('A', '2:1-20', '2026-01-01T10:00:00Z');
    assert.match((await rankings.ranking({ hosts: ['A'] })).loss.lines[1]!, /^Writes made after .* are not on A/);
  });

  it('call entries safe only if there are any', async () => {
    const lossOf = async (log: string) => (await new DescribedRankings('A', log).ranking({ hosts: ['A'] })).loss;
    assert.match((await lossOf('2:1-20')).lines[0]!, /^Entries up to 20 are safe/);
    assert.doesNotMatch((await lossOf('')).lines[0]!, /safe/);
  });
});
