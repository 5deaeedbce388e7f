// One seed: damages a copy of a base, asks the tool, and lets the real server and the ledger judge what comes of it.
import fs from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Salvage } from '../../src/engine/model/salvage.ts';
import { portsOf } from '../accidents/subject.ts';
import { type Envelope, runJson } from '../helpers/cli.ts';
import { SUBJECTS } from './bases.ts';
import { readTree } from './bolt-pages.ts';
import { chooseDamage, chooseLogHoles, type Damage, inflict } from './damage.ts';
import { type Content, countCovered, coverageOf, type Difference, findDifferences, lastWrites } from './ledger.ts';
import { type Base, copyData, type Served, type Subject } from './subject.ts';
import { operate, passesCheck, TREATMENTS } from './surgery.ts';

export type Fault =
  | 'not exact'
  | 'not covered'
  | 'loss not announced'
  | 'left open'
  | 'does not start'
  | 'called sound'
  | 'called damaged'
  | 'tool failed';

export type Result = 'exact' | 'partial' | 'hopeless';

export interface Judged {
  readonly seed: number;
  readonly base: string;
  readonly damage: readonly Damage[];
  /** The tool finds nothing in the last two. After `harmless` damage, the server still serves the ledger. */
  readonly result: Result | 'harmless' | 'undetectable' | 'none';
  readonly faults: readonly Fault[];
  /** Of the ledger's keys: all, those that differ, those that the preview doubts, and those that nothing could show. */
  readonly keys: { all: number; affected: number; covered: number; undetectable: number };
  readonly surgery: Operated | null;
  readonly story: readonly string[];
}

export interface Operated {
  readonly result: Result;
  readonly affected: number;
  /** Authentication was on, and is off. */
  readonly isLeftOpen: boolean;
}

interface Plan {
  readonly planId: string;
  readonly cluster: { readonly clusterId: string | null };
  readonly salvage?: Salvage | null;
  readonly parameters: { readonly bump?: { readonly revision: number } | null };
}

/** What happens if the server is started on the damaged data. */
interface Untreated {
  readonly served: Served;
  readonly differences: readonly Difference[];
  /** How the damage shows. Null if it does not. */
  readonly sign: string | null;
}

const EXIT = { refused: 4, impossible: 9 };

const isSound = (answer: Envelope<unknown> | null): boolean =>
  answer?.exit.code === EXIT.refused && ['quorum-present', 'already-alone'].includes(answer.error?.rule ?? '');

const advises = (answer: Envelope<unknown> | null, words: string): boolean =>
  [answer?.error?.hint, ...(answer?.findings.flatMap(({ message, fix }) => [message, fix]) ?? [])].some((text) =>
    text?.includes(words),
  );

/** A refusal counts only if it says why nothing can be salvaged. */
const isHopeless = ({ exit, error }: Envelope<unknown>): boolean =>
  [EXIT.impossible, EXIT.refused].includes(exit.code) && /be salvaged\b.*because/.test(error?.hint ?? '');

const listDifferences = (differences: readonly Difference[], { ledger }: Base): string =>
  differences
    .slice(0, 5)
    .map(({ key, kind }) => `${key} ${kind} (last change ${lastWrites(ledger, key)[0]?.at})`)
    .concat(differences.length > 5 ? [`and ${differences.length - 5} more`] : [])
    .join(', ');

export class Trial {
  private readonly subject: Subject;
  private readonly damage: readonly Damage[];
  private readonly faults = new Set<Fault>();
  private readonly story: string[] = [];
  private readonly keys: Judged['keys'];
  private untreated: Promise<Untreated> | undefined;

  /**
   * @param root Is filled with `data` (the damaged member), `plan.json` and `result`.
   * @param bbolt Without this program there is no comparison, and the pages are checked only by bolt-pages.ts.
   */
  constructor(
    private readonly base: Base,
    private readonly seed: number,
    private readonly root: string,
    private readonly bbolt: string | null,
  ) {
    this.subject = SUBJECTS[base.recipe.product];
    this.damage = [...chooseDamage(base, this.subject.files, seed), ...chooseLogHoles(base, seed)];
    this.keys = { all: Object.keys(base.ledger.writes).length, affected: 0, covered: 0, undetectable: 0 };
  }

  async run(): Promise<Judged> {
    fs.rmSync(this.root, { recursive: true, force: true });
    fs.mkdirSync(this.root, { recursive: true });
    this.copyDamaged('data');
    const result = await this.judgeTool();
    const surgery = this.bbolt === null ? null : await this.trySurgery(this.bbolt);
    const { seed, base, damage, faults, keys, story } = this;
    return { seed, base: base.name, damage, result, faults: [...faults], keys, surgery, story };
  }

  private async judgeTool(): Promise<Judged['result']> {
    const words = ['recover', 'plan', 'data', '-o', 'plan.json'];
    let answer = this.ask(words);
    if (isSound(answer)) return this.judgeSound();
    // The operator does what the tool advises. The administrator gets the password that it had.
    const env = advises(answer, 'ETCDCTL_USER') ? { ETCDCTL_USER: `root:${this.base.secrets['password']}` } : {};
    if (advises(answer, 'ETCDCTL_USER')) answer = this.ask(words, env);
    const needsFlag = advises(answer, '--salvage');
    if (needsFlag) {
      fs.rmSync(this.place('plan.json'), { force: true });
      answer = this.ask([...words, '--salvage'], env);
    }
    if (advises(answer, '--self-address'))
      answer = this.ask([...words, '--salvage', '--self-address', `127.0.0.1:${portsOf(0).peer}`], env);
    if (answer === null) return 'none';
    if (isHopeless(answer)) return 'hopeless';
    if (answer.error !== undefined || !fs.existsSync(this.place('plan.json'))) return this.giveUp('there is no plan');

    const { planId, cluster, salvage, parameters } = JSON.parse(
      fs.readFileSync(this.place('plan.json'), 'utf8'),
    ) as Plan;
    const result = salvage?.result ?? 'exact';
    if (salvage) {
      const { keys, ranges, method, losses } = salvage;
      this.story.push(...method, ...losses, `${keys.length} named keys, ranges ${JSON.stringify(ranges.slice(0, 6))}`);
      this.keys.covered = countCovered(this.base.ledger, salvage);
    }
    if (result === 'partial' && !needsFlag) this.fail('tool failed', 'a partial result was planned without --salvage');
    const consent = ['--execute', '--confirm', cluster.clusterId ?? planId];
    if (this.ask(['recover', 'apply', 'plan.json', '--into', 'result', ...consent])?.exit.code !== 0)
      return this.giveUp('the plan was not applied');
    await this.judgeResult(salvage?.result === 'partial' ? salvage : null, parameters.bump?.revision ?? Infinity);
    return result;
  }

  private async judgeSound(): Promise<Judged['result']> {
    const { served, differences, sign } = await this.startUntreated();
    this.keys.affected = differences.length;
    if (differences.length > 0) this.story.push(listDifferences(differences, this.base));
    // A server does without its older meta page. The tool has to name that damage, and no key may differ.
    const isNamed = (): boolean =>
      this.rate(served).result === 'exact' &&
      this.ask(['inspect', 'fsck', 'data'])?.findings.some(({ rule }) => rule === 'bolt-meta-lost') === true;
    if (sign !== null && !isNamed()) {
      this.fail('called sound', sign);
      return 'none';
    }
    this.keys.undetectable = differences.length;
    if ('keys' in served && this.isLeftOpen(served)) this.fail('left open', 'the server needs no credentials');
    return this.rate(served).result === 'exact' ? 'harmless' : 'undetectable';
  }

  /**
   * @param partial Null if the result is said to be exact.
   * @param bumpedTo The revision of the plan's bump. The entries that the server applies after it get later ones.
   */
  private async judgeResult(partial: Salvage | null, bumpedTo: number): Promise<void> {
    const broken = this.findBrokenFile(this.place('result'));
    if (broken !== undefined) this.fail('does not start', `${broken} of the result fails the check of its pages`);
    const served = await this.subject.serve(this.base, copyData(this.place('result'), this.place('started')));
    if ('failure' in served) return this.fail('does not start', served.failure);
    if (this.isLeftOpen(served)) this.fail('left open', 'the server needs no credentials');
    if (!isSound(this.ask(['recover', 'plan', 'started', '-o', 'second-plan.json'])))
      this.fail('called damaged', 'the tool finds fault with the result after the server has run on it');

    const { ledger } = this.base;
    const mayBeRenumbered = (key: string): boolean => partial !== null || (served.keys.get(key)?.at ?? 0) > bumpedTo;
    const differences = findDifferences(ledger, served.keys).filter(
      ({ key, kind }) => kind !== 'renumbered' || !mayBeRenumbered(key),
    );
    const covers = coverageOf(ledger, partial ?? { keys: [], ranges: [] });
    const surprises = differences.filter((difference) => !covers(difference));
    const hidden = surprises.length > 0 ? await this.findUndetectableKeys() : new Set();
    const uncovered = surprises.filter(({ key }) => !hidden.has(key));
    this.keys.affected = differences.length;
    this.keys.undetectable = surprises.length - uncovered.length;
    if (uncovered.length > 0) this.fail(partial ? 'not covered' : 'not exact', listDifferences(uncovered, this.base));
    for (const [what, words] of this.findOtherLosses(served))
      if (!partial?.losses.some((sentence) => words.test(sentence)))
        this.fail(partial ? 'loss not announced' : 'not exact', `the ${what} differ`);
  }

  /** Of two damages, one may leave no trace. Returns the keys that such a damage changes when it is the only one. */
  private async findUndetectableKeys(): Promise<Set<string>> {
    const keys = new Set<string>();
    for (const damage of this.damage.length > 1 ? this.damage : []) {
      const { differences, sign } = await this.examine([damage]);
      if (sign === null) for (const { key } of differences) keys.add(key);
    }
    return keys;
  }

  private startUntreated(): Promise<Untreated> {
    return (this.untreated ??= this.examine(this.damage));
  }

  private async examine(damage: readonly Damage[]): Promise<Untreated> {
    const data = this.copyDamaged('started', damage);
    const [broken, isLogged] = [this.findBrokenFile(data), this.subject.readLogged(this.base, data)];
    const served = await this.subject.serve(this.base, data);
    if ('failure' in served) return { served, differences: [], sign: `the server fails: ${served.failure}` };
    const { ledger } = this.base;
    const differences = findDifferences(ledger, served.keys);
    if (broken !== undefined) return { served, differences, sign: `${broken} fails the check of its pages` };
    const proven = differences.filter(({ key }) => lastWrites(ledger, key).some(({ at }) => isLogged(at)));
    const sign = proven.length > 0 ? `the log has ${listDifferences(proven, this.base)}` : null;
    return { served, differences, sign };
  }

  /** Takes the mildest treatment after which the files pass the check and the server starts. */
  private async trySurgery(bbolt: string): Promise<Operated> {
    const failing = this.subject.files.filter((file) => !passesCheck(bbolt, this.place('data', file)));
    if (failing.length === 0) {
      const { served } = await this.startUntreated();
      if ('keys' in served) return this.rate(served);
    }
    const damaged = this.subject.files.filter((name) => this.damage.some(({ file }) => file === name));
    const files = failing.length > 0 ? failing : damaged;
    for (let mildest = failing.length > 0 ? 0 : 1; mildest < TREATMENTS.length;) {
      const data = this.copyDamaged('started');
      const treat = (file: string): number =>
        TREATMENTS.findIndex(
          (treatment, at) =>
            at >= mildest && operate(bbolt, copyData(this.place('data', file), path.join(data, file)), treatment),
        );
      const used = files.map(treat);
      if (used.includes(-1)) break;
      const served = await this.subject.serve(this.base, data);
      const names = used.map((at) => TREATMENTS[at]).join(' and ');
      this.story.push(`surgery with ${names}: ${'failure' in served ? served.failure : this.rate(served).result}`);
      if ('keys' in served) return this.rate(served);
      mildest = Math.min(...used) + 1;
    }
    return this.rate({ failure: 'no treatment helps' });
  }

  private rate(served: Served): Operated {
    if ('failure' in served) return { result: 'hopeless', affected: 0, isLeftOpen: false };
    const affected = findDifferences(this.base.ledger, served.keys).length;
    const isLeftOpen = this.isLeftOpen(served);
    const isExact = affected === 0 && !isLeftOpen && this.findOtherLosses(served).length === 0;
    return { result: isExact ? 'exact' : 'partial', affected, isLeftOpen };
  }

  private isLeftOpen({ isOpen }: Content): boolean {
    return isOpen && this.base.ledger.accounts !== null;
  }

  /** What differs besides keys, with the words of which the preview has to use one. */
  private findOtherLosses({ accounts, leases }: Content): [string, RegExp][] {
    const { ledger } = this.base;
    const losses: [string, RegExp][] = [];
    if (!isDeepStrictEqual(accounts, ledger.accounts ?? [])) losses.push(['users and roles', /\b(?:user|role)/i]);
    if (!isDeepStrictEqual(leases, ledger.leases)) losses.push(['leases', /\blease/i]);
    return losses;
  }

  private findBrokenFile(data: string): string | undefined {
    return this.subject.files.find((name) => {
      const file = path.join(data, name);
      if (!fs.existsSync(file)) return false;
      return this.bbolt === null ? readTree(file).broken.length > 0 : !passesCheck(this.bbolt, file);
    });
  }

  /** Returns null if the tool crashes. */
  private ask(words: readonly string[], env: Record<string, string> = {}): Envelope<unknown> | null {
    try {
      const { envelope } = runJson(words, { cwd: this.root, members: 'own', env });
      const { exit, error } = envelope;
      this.story.push(`${words.join(' ')}: exit ${exit.code}${error ? `: ${error.message}. ${error.hint}` : ''}`);
      return envelope;
    } catch (error) {
      this.fail('tool failed', String(error));
      return null;
    }
  }

  private giveUp(reason: string): 'none' {
    this.fail('tool failed', reason);
    return 'none';
  }

  private fail(fault: Fault, evidence: string): void {
    this.faults.add(fault);
    this.story.push(`${fault.toUpperCase()}: ${evidence}`);
  }

  private copyDamaged(name: string, damage = this.damage): string {
    const data = copyData(path.join(this.base.directory, 'data'), this.place(name));
    for (const each of damage) inflict(this.base, data, each);
    return data;
  }

  private place(...names: string[]): string {
    return path.join(this.root, ...names);
  }
}
