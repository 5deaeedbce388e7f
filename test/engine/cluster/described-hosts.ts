// Turns the text of a case in test/testdata/courses into the facts of `decideCourse`, and its decision back into text.
// The README in that folder explains the lines. Disks are really ranked and compared; all other answers stand in the case.
import { type Fact, observed, unknown } from '../../../src/engine/cluster/fact.ts';
import { type ComparedDisk, compareHistories } from '../../../src/engine/cluster/history.ts';
import { describeProduct } from '../../../src/engine/cluster/inquire.ts';
import { describeLoss, pickAmong } from '../../../src/engine/cluster/rankings.ts';
import type { Decision } from '../../../src/engine/cluster/situation/decision.ts';
import type { HostFacts, ServedCluster } from '../../../src/engine/cluster/view.ts';
import { InspectorError, RefusedError } from '../../../src/engine/errors.ts';
import { HostError } from '../../../src/engine/sites/host.ts';
import { endpointState } from '../../../src/engine/live/endpoint-state.ts';
import { toleranceOf } from '../../../src/engine/live/member-list.ts';
import { CLEAR_FORECAST } from '../../../src/engine/model/forecast.ts';
import { productNamed } from '../../../src/engine/products/index.ts';
import { decideCourse, type Decided, decideSituation } from '../../../src/engine/cluster/situation/decide.ts';
import { type CourseFacts, type DiskFacts, keyOf, type Question } from '../../../src/engine/cluster/situation/facts.ts';
import { disk } from '../workflows/recover/build.ts';

type Words = Record<string, string | undefined>;

const list = (text: string | undefined): string[] => (text === undefined || text === '' ? [] : text.split(','));
const ipOf = (name: string): string => `10.0.0.${name.charCodeAt(0) - 96}`;
const addressOf = (name: string): string => `${ipOf(name)}:2380`;

/** Remembers which words were read, so that a misspelt one fails the case. */
function parseLine(line: string, unread: Set<string>): { kind: string; words: Words } {
  const [kind = '', ...rest] = line.match(/(?:[^\s"]|"[^"]*")+/g) ?? [];
  const entries = rest.map((word) => {
    const [name = '', ...value] = word.split('=');
    return [name, value.join('=').replaceAll('"', '')] as const;
  });
  const name = ['host', 'product', 'missing', 'elsewhere'].includes(kind) ? entries.shift()?.[0] : undefined;
  for (const [word] of entries) unread.add(word);
  return { kind, words: { ...Object.fromEntries(entries), $: name } };
}

const KNOWN_WORDS = new Set(
  `state leader diverged unwritten log commit revision cluster id voters learners down learner term address ips names damaged defaults files
   name rejoin added later obstacle warning edit barrier credentials uncertain life index shipped kin of replay refusal doubt
   keep replace self-address override host stage from repeated old-voters recorded installer now forced elects
   stalled failed alone unseen cut earlier unstartable deleted unexamined minutes until odd`.split(/\s+/),
);

export class Described {
  private readonly lines: { kind: string; words: Words }[];
  readonly facts: CourseFacts;

  constructor(text: string) {
    const used = new Set<string>();
    this.lines = text.split('\n').flatMap((line) => (/^(#|$)/.test(line) ? [] : [parseLine(line, used)]));
    const misspelt = [...used].filter((word) => !KNOWN_WORDS.has(word));
    if (misspelt.length > 0) throw new Error(`unknown words: ${misspelt.join(', ')}`);
    const product = productNamed(this.first('product')?.['$'] ?? 'etcd');
    const flags = this.first('flags') ?? {};
    this.facts = {
      product: describeProduct(product),
      installer: this.first('product')?.['installer'],
      hosts: this.all('host').map((words) => this.host(words)),
      missing: this.all('missing').map(({ $ }) => new HostError($!, 'unreachable', `${$} does not answer`, 'Check it')),
      backup: this.backup(),
      run: this.run(),
      flags: {
        keep: flags['keep'] ?? null,
        replace: list(flags['replace']),
        selfAddress: flags['self-address'] ?? null,
        overrides: list(flags['override']),
      },
    };
  }

  private all(kind: string): Words[] {
    return this.lines.filter((line) => line.kind === kind).map(({ words }) => words);
  }

  private first(kind: string): Words | undefined {
    return this.all(kind)[0];
  }

  private wordsOf(host: string): Words {
    return this.all('host').find(({ $ }) => $ === host)!;
  }

  /** The address that the configuration records for a member. */
  private recorded(id: string): string {
    return this.all('host').find(({ $ }) => $ === id)?.['recorded'] ?? addressOf(id);
  }

  private host(words: Words): HostFacts {
    const { $: name = '', state = 'stopped', address = addressOf(name) } = words;
    const isServing = state === 'serving';
    const known = { state: state === 'unconfirmed' ? 'serving' : state, memberId: words['id'] ?? name } as const;
    const hasId = this.first('product')?.['$'] === 'vault';
    return {
      name,
      target: name,
      dataDir: '/var/lib/server',
      identity: {
        name: words['name'] ?? name,
        id: hasId ? name : null,
        address: address === 'template' ? null : address,
      },
      isRunning: state !== 'stopped',
      files: observed((words['files'] ?? (isServing || 'log' in words ? 'yes' : 'no')) === 'yes'),
      state: state === 'stopped' ? null : endpointState(name, { ...(known as object), ...this.position(words) }),
      ...('deleted' in words && { lostFiles: observed([{ link: '/proc/7/fd/8', path: '/data/db', nowAt: null }]) }),
      ...('unexamined' in words && { lostFiles: unknown('it may not be read') }),
      cluster: ['unconfirmed', 'silent'].includes(state)
        ? unknown('it does not answer')
        : observed(isServing ? this.view(words) : null),
    };
  }

  private position(words: Words) {
    const revision = this.first('product') === undefined ? Number(words['revision'] ?? 40) : null;
    return {
      isLeader: 'leader' in words,
      ...('deleted' in words && { index: Number(words['commit'] ?? 50), revision }),
    };
  }

  private view(words: Words): ServedCluster {
    const members = list(words['voters'] ?? 'a,b,c').map((id) => ({
      id,
      name: id,
      addresses: [this.recorded(id)],
      role: list(words['learner']).includes(id) ? 'learner' : 'voter',
      healthy: !list(words['down']).includes(id),
    }));
    const facts = { clusterId: words['cluster'] ?? 'c1', term: Number(words['term'] ?? 2) };
    const commitIndex = Number(words['commit'] ?? 50);
    return {
      list: {
        ...facts,
        ...('diverged' in words && { unequalStates: 'their revisions differ' }),
        leader: members.find(({ healthy }) => healthy)?.id ?? 'a',
        commitIndex,
        members,
        ...toleranceOf(members as never),
      } as never,
      contents: { revision: Number(words['revision'] ?? 40), keys: 1, usedBytes: 4096 },
    };
  }

  private backup(): CourseFacts['backup'] {
    const words = this.first('snapshot');
    if (words === undefined) return null;
    const state = words['revision'] === undefined ? null : { revision: Number(words['revision']) };
    const confState = { voters: list(words['voters'] ?? 'a,b,c'), learners: [] };
    return {
      snapshot: { path: 'night.db', index: Number(words['index']), state, confState } as never,
      flag: 'shipped' in words ? '--repo' : '--snapshot',
      point: words['until'] && `at entry ${words['until']}`,
      kin: list(words['kin']),
      shippedTo: Number(words['shipped'] ?? 0),
      ageMs: 'minutes' in words ? Number(words['minutes']) * 60_000 : undefined,
      product: words['of'] === undefined ? null : { name: words['of'], title: productNamed(words['of']).title },
    };
  }

  private run(): CourseFacts['run'] {
    const words = this.first('rebuild');
    const source = words?.['host'];
    const isRestore = words?.['from'] === 'snapshot';
    const voters = list(words?.['old-voters']).map((id) => ({ id, name: id, addresses: [addressOf(id)] }));
    const history = ({ $, rejoin, added, failed, unseen }: Words) => ({
      rejoin: rejoin ?? null,
      mayHoldOldData: source !== undefined && source !== $ && added === undefined && rejoin !== 'joining',
      wasUnseen: unseen !== undefined,
      isGivenUp: false,
      failedStart: failed ?? null,
      isRenewed: source === $ || added !== undefined,
    });
    return {
      caseDir: 'case-a',
      rebuild:
        words === undefined
          ? null
          : ({
              host: source,
              stage: words['stage'],
              from: isRestore ? { restored: 'restored-1', revision: null } : { plan: 'plan.json' },
              former: { ids: ['a', 'b', 'c'], lastIndex: 40 },
              source: isRestore ? 'night.db' : source,
              loss: { verdict: 'possible', lines: ['The loss of the rebuild.'] },
            } as never),
      oldVoters: voters.length === 0 ? null : { rebuild: 'recover', formerCount: 3, voters },
      repeated: list(this.first('flags')?.['repeated']),
      hosts: new Map(this.all('host').map((each) => [each['$']!, history(each) as never])),
    };
  }

  private disk(host: string): DiskFacts {
    const words = this.wordsOf(host);
    const runs = list(words['log'] ?? (words['state'] === 'serving' ? `2:1-${words['commit'] ?? 50}` : '')).map(
      (run) => run.split(/[:-]/).map(Number) as [number, number, number],
    );
    const voters = list(words['voters'] ?? 'a,b,c');
    const members = voters.map((id) => ({ id, name: id, addresses: [this.recorded(id)], role: 'voter' as const }));
    const [id, clusterId] = [words['id'] ?? host, words['cluster'] ?? 'c1'];
    const earlier = 'earlier' in words ? [[2, ...list(words['earlier'])] as [number, ...string[]]] : [];
    const fault = words['damaged'] === undefined ? null : 'its log is damaged';
    const evidence = disk({
      label: host,
      runs,
      commit: Number(words['commit'] ?? runs.at(-1)?.[2] ?? 0),
      configurations: [...earlier, [Number(words['index'] ?? 3), ...voters]],
      report: {
        memberId: id === 'none' ? null : id,
        clusterId: clusterId === 'none' ? null : clusterId,
        confState: { voters, learners: [], index: Number(words['index'] ?? 3), pending: false, members },
        ...(words['revision'] !== undefined && { state: { revision: Number(words['revision']) } as never }),
        ...('alone' in words && {
          snapshots: [{ index: Number(words['alone']), term: 2, confState: { voters: [id] } } as never],
        }),
        ...(fault !== null && { health: 'unreadable', startable: { ok: false, reason: fault } as never }),
      },
    });
    const refusal = 'unstartable' in words ? 'its server does not start on it' : null;
    return { evidence, fault: fault ?? refusal, hasOnlyDefaults: 'defaults' in words };
  }

  /** Every entry of a described log is the write of a client. */
  private logOf(host: string): ComparedDisk {
    const { evidence, fault } = this.disk(host);
    function* records({ from = 0, to = Infinity } = {}) {
      for (const { term, first, last } of evidence.log.runs)
        for (let index = Math.max(first, from); index <= Math.min(last, to); index++)
          yield { type: 'entry', kind: 'command', index, term, data: Buffer.from(`${term}:${index}`) };
    }
    return { evidence, reading: fault === null ? ({ report: evidence.report, records } as never) : null };
  }

  answer({ kind, about }: Question): unknown {
    if (kind === 'ranking') {
      const disks = about.hosts.map((name) => {
        return { ...this.disk(name), host: this.facts.hosts.find((each) => each.name === name), reading: null };
      });
      const pick = pickAmong(disks as never);
      return { outcome: pick.outcome, loss: describeLoss(pick) };
    }
    if (kind === 'salvage') return { best: null, hopeless: [] };
    if (kind === 'states') {
      const odd = this.facts.hosts.filter(({ name }) => 'odd' in this.wordsOf(name));
      const oddEndpoints = odd.map(({ state }) => state?.endpoint);
      return { ...observed(odd.length === 0 ? null : 'one has other keys than its leader'), oddEndpoints };
    }
    if (kind === 'leader') return about.hosts.some((host) => 'elects' in this.wordsOf(host));
    if (kind === 'restore') return this.restore(about.rival);
    if (kind === 'rebuild') return forecast(this.first('data') ?? {}, '');
    const words = this.wordsOf(about.host);
    switch (kind) {
      case 'disk':
        return this.disk(about.host);
      case 'position': {
        const [term, commitIndex] = words['now']?.split(':').map(Number) ?? [];
        return term === undefined ? unknown('it does not say') : observed({ term, commitIndex });
      }
      case 'stalled':
        return 'stalled' in words;
      case 'unwritten':
        return 'unwritten' in words;
      case 'laterWrites':
        return observed(
          'later' in words ? { from: 41, to: 45, count: 5, isCommitted: words['later'] === 'committed' } : null,
        );
      case 'aheadOfLog':
        return observed('forced' in words);
      case 'cutCommands': {
        const [from, to] = words['cut']?.split('-').map(Number) ?? [];
        return from === undefined ? null : { from, to };
      }
      case 'history':
        return compareHistories(this.logOf(about.host), this.logOf(about.survivor), () => false);
      case 'otherVoters':
        return about.voters.map(({ id, addresses }) => {
          const life = this.all('elsewhere').find(({ $ }) => $ === id)?.['life'] ?? 'silent';
          return { id, life, address: addresses[0], detail: 'and did not identify itself' };
        });
      case 'network': {
        const known = Object.fromEntries(list(words['names']).map((pair) => pair.split('>')));
        const resolve = (name: string): string[] => (/^\d/.test(name) ? [name] : list(known[name]));
        const resolved = Object.fromEntries(about.names.map((name) => [name, resolve(name)]));
        return { own: list(words['ips'] ?? /^[\d.]+/.exec(words['address'] ?? '')?.[0] ?? ipOf(about.host)), resolved };
      }
      case 'server':
        return forecast(words, about.host);
      case 'connection':
        return 'barrier' in words ? new HostError(about.host, 'forwarding', words['barrier']!, 'Allow it') : null;
      case 'credentials':
        if (words['credentials'] === undefined) return null;
        return { reason: words['credentials'], hint: 'Give them', isCertain: !('uncertain' in words) };
    }
  }

  private restore(rival: string | null): unknown {
    const { replay, refusal, doubt = null } = this.first('snapshot')!;
    return {
      effect:
        replay === undefined ? 'the snapshot is restored' : `the snapshot is restored, with a replay to ${replay}`,
      isReplayed: replay !== undefined,
      refusal: refusal === undefined ? null : new RefusedError('no-server', refusal, 'Name the server program'),
      doubt: rival === null ? null : doubt,
      loss: { verdict: 'possible', lines: ['The loss of the restore.'] },
      risks: [],
    };
  }
}

function forecast({ obstacle, warning, edit }: Words, host: string) {
  return {
    ...CLEAR_FORECAST,
    ...(obstacle !== undefined && { obstacles: [new RefusedError('no-space', obstacle, 'Correct it')] }),
    ...(warning !== undefined && { warnings: [warning] }),
    ...(edit !== undefined && { edits: [{ host, file: edit, settings: ['initial-cluster'] }] }),
  };
}

function show({ decision, forecast }: Decided, read: readonly string[]): string[] {
  const { situation, summary, hosts, loss, risks, oldVoters, conflict } = decision;
  return [
    `${situation}: ${summary}`,
    ...hosts.map(({ host, action, found, move }) => {
      return `  ${host}  ${action.padEnd(7)}  ${found}${move === undefined ? '' : `, moved to ${move.to ?? 'an unknown address'}`}`;
    }),
    `disks read: ${read.join(', ') || 'none'}`,
    ...(conflict === null ? [`loss: ${[loss.verdict, ...loss.lines].join(' | ')}`] : [`decide: ${conflict.hint}`]),
    ...[...risks, ...forecast.warnings].map((risk) => `note: ${risk}`),
    ...(oldVoters === null
      ? []
      : [`old voters: ${oldVoters.voters.map(({ id }) => id).join(', ')} of ${oldVoters.formerCount}`]),
    ...forecast.edits.map(({ host, file }) => `edit: ${host}:${file}`),
    ...forecast.obstacles.map(({ message, hint }) => `obstacle: ${message} | ${hint}`),
  ];
}

/** Returns the lines that describe the course for these hosts. */
export function courseFor(text: string): string[] {
  const described = new Described(text);
  const answers = new Map<string, unknown>();
  const read: string[] = [];
  try {
    for (;;) {
      const result = decideCourse(described.facts, answers);
      if (!('questions' in result)) return show(result, read.sort());
      for (const question of result.questions) {
        if (question.kind === 'disk') read.push(question.about.host);
        answers.set(keyOf(question), described.answer(question));
      }
    }
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    return [`error ${error.exitCode}: ${error.message}`];
  }
}

/** The decision on these hosts, and the questions that have led to it. */
export function decideFor(text: string): Decided & { readonly asked: readonly Question[] } {
  const described = new Described(text);
  const [answers, asked] = [new Map<string, unknown>(), [] as Question[]];
  for (;;) {
    const result = decideCourse(described.facts, answers);
    if (!('questions' in result)) return { ...result, asked };
    asked.push(...result.questions);
    for (const question of result.questions) answers.set(keyOf(question), described.answer(question));
  }
}

/** The situation of these hosts, as `doctor` gets it. */
export function situationFor(text: string): Fact<Decision> {
  const described = new Described(text);
  const answers = new Map<string, unknown>();
  for (;;) {
    const result = decideSituation(described.facts, answers);
    if (!('questions' in result)) return observed(result.decision);
    for (const question of result.questions) answers.set(keyOf(question), described.answer(question));
  }
}
