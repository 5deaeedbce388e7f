// The operators of a story. Alice begins, Bob takes over, and Carol steps in. They type what the screens print.
import { EXIT } from '../../../../src/engine/errors.ts';
import type { Running } from '../../../hosts/bed/processes.ts';
import { findRefusal } from '../robot.ts';
import { type Answer, readAnswer } from '../terminal.ts';
import type { Site } from './site.ts';
import type { ChangeStory } from './story.ts';
import type { Witness } from './witness.ts';

export type Person = 'alice' | 'bob' | 'carol';

export interface Typed extends Answer {
  readonly line: string;
}

/** The most commands that may follow from one line. */
const CHAIN_LENGTH = 5;

export function isExecution(line: string): boolean {
  return line.includes(' --execute');
}

/** Saves the rehearsal, and shortens the waits for a member that does not come back. */
function shorten(line: string, { event }: ChangeStory): string {
  if (line.startsWith('raft-inspector recover run ') && !line.includes('--skip-rehearsal'))
    return `${line} --skip-rehearsal`;
  if (!isExecution(line) || line.includes('--timeout')) return line;
  // An upgrade applies the limit to each member, and a change of the members to the whole command.
  if (line.startsWith('raft-inspector upgrade run '))
    return `${line.replace(' --soak 0s', '')} --timeout 25s --soak 0s`;
  if (!line.startsWith('raft-inspector member ')) return line;
  // A host without power slows down every look at the cluster.
  return `${line} --timeout ${event === 'power' ? 150 : 75}s`;
}

export class Team {
  readonly trail: string[] = [];
  /** The rules of the refusals that a person has answered with a flag. */
  readonly questions: string[] = [];
  /** The acknowledged keys whose loss a preview has announced. */
  readonly announced = new Set<string>();
  readonly history: Typed[] = [];
  /** Alice's command, while it runs. */
  running: Running | null = null;
  /** The keys from before the change. No undo may take them back. */
  private readonly original: readonly string[];
  /** By the line that each has printed. */
  private readonly previews = new Map<string, Answer>();

  constructor(
    private readonly site: Site,
    private readonly witness: Witness,
    private readonly story: ChangeStory,
  ) {
    this.original = [...site.listAcknowledged()];
  }

  /** Completes a command such as `recover run` with the flags that name the cluster. */
  onCluster(command: string, who?: Person): string {
    const isRenamed = who === 'bob' && ['renamed', 'sleep'].includes(this.story.event);
    return `raft-inspector ${command} ${isRenamed ? this.site.otherFlags : this.site.flags}`;
  }

  async type(who: Person, line: string): Promise<Typed> {
    const { site, witness } = this;
    const preview = this.previews.get(`${who} ${line}`)?.data;
    const isUndo = line.startsWith('raft-inspector recover undo');
    const stopsCluster = preview !== undefined && (isUndo || line.startsWith('raft-inspector drill run'));
    const verdict = preview?.loss?.verdict ?? 'none';
    // A possible loss is about the writes that no host shows.
    const atRisk = verdict === 'possible' ? await site.listMissing() : site.listAcknowledged();
    if (verdict !== 'none' && !this.history.some((each) => each.line === line)) this.announce(atRisk);

    site.note(`${who}$ ${line}`);
    const running = site.start(who, shorten(line, this.story));
    if (who === 'alice') this.running = running;
    if (stopsCluster) witness.isOutageConfirmed = true;
    const answer = { ...(await readAnswer(running, site.note, site.commandLimitMs)), line };
    if (stopsCluster) witness.isOutageConfirmed = false;
    if (who === 'alice') this.running = null;

    if (isUndo && (preview as { mayHaveWrites?: boolean } | undefined)?.mayHaveWrites === true)
      this.announce(site.listAcknowledged().filter((key) => !this.original.includes(key)));
    for (const next of answer.next.filter(isExecution)) {
      const basis = isExecution(line) ? this.previews.get(`${who} ${line}`) : answer;
      if (basis !== undefined) this.previews.set(`${who} ${next}`, basis);
    }
    const words = /^(?:raft-inspector )?(doctor|\S+ \S+)/.exec(line)?.[1]?.replace(' ', '-');
    const end = answer.code === EXIT.ok ? '' : `=${findRefusal(answer)?.rule ?? answer.code}`;
    this.trail.push(`${who[0]}:${words}${isExecution(line) ? '!' : ''}${end}`);
    this.history.push(answer);
    return answer;
  }

  /** Follows a line as far as the command that executes it, and returns the last answer and that command. */
  async preview(who: Person, first: string): Promise<{ answer: Typed; execution: string | null }> {
    for (let line = first, count = 1; ; count++) {
      const answer = await this.type(who, line);
      const [, retired] = /leave (\S+) out of --host/.exec(answer.data?.risks?.join(' ') ?? '') ?? [];
      if (retired !== undefined && count < CHAIN_LENGTH) {
        line = line.replace(`,${retired}`, '');
        continue;
      }
      const refusal = answer.code === EXIT.ok ? null : findRefusal(answer);
      const execution = refusal === null && !isExecution(line) ? answer.next.find(isExecution) : undefined;
      if (execution !== undefined) return { answer, execution };
      const next = count < CHAIN_LENGTH ? await this.findNext(answer) : undefined;
      if (next === undefined) return { answer, execution: null };
      line = next;
    }
  }

  /** Previews a line if it is not an execution yet, and executes it. */
  async carryOut(who: Person, line: string): Promise<Typed> {
    const { answer, execution } = await this.preview(who, line);
    return execution === null ? answer : this.type(who, execution);
  }

  private async findNext(answer: Typed): Promise<string | undefined> {
    const { line, code, next } = answer;
    if (code === EXIT.ok)
      return line.includes(' upgrade plan ') ? next.find((each) => each.includes(' upgrade run ')) : undefined;
    const refusal = findRefusal(answer);
    if (refusal?.rule === undefined || code !== EXIT.refused || !line.includes(' recover run ')) return undefined;
    const preview = line.replaceAll(/ --execute| --confirm \S+/g, '');
    const flags = await this.site.answer(preview, refusal.hint ?? '');
    if (flags === null) return undefined;
    this.questions.push(refusal.rule);
    return `${preview} ${flags}`;
  }

  private announce(keys: readonly string[]): void {
    for (const key of keys) this.announced.add(key);
  }
}
