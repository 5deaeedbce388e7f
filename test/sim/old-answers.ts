import type { Envelope, PeerBody } from '../../src/engine/raft/ports/transport.ts';
import type { SimProcess } from './sim-process.ts';

const MOST_KEPT = 2_000;

/** What a question and its answer have in common, beside the two members; null: neither of both. */
function numberOf(body: PeerBody): string | null {
  switch (body.kind) {
    case 'read-index':
    case 'read-index-reply':
      return `read ${body.id}`;
    case 'vote':
    case 'vote-reply':
      return `${body.phase} ${body.campaign}`;
    case 'append':
    case 'append-reply':
      return `append ${body.number}`;
    case 'heartbeat':
    case 'heartbeat-reply':
      return `round ${body.round}`;
    default:
      return null;
  }
}

/**
 * Answers by the question they belong to. A network may bring one again after the process that asked has ended; the worst
 * moment is when the next process of that member has just asked a question of the same number.
 */
export class OldAnswers {
  private readonly kept = new Map<string, { readonly answer: Envelope; readonly process: SimProcess }>();
  /** One iterator for the whole run: a new one would have to skip all deleted places again. */
  private readonly oldest = this.kept.keys();

  arrived(answer: Envelope, process: SimProcess): void {
    const number = answer.body.kind.endsWith('-reply') ? numberOf(answer.body) : null;
    if (number === null) return;
    this.kept.set(`${answer.to}>${answer.from} ${number}`, { answer, process });
    if (this.kept.size > MOST_KEPT) this.kept.delete(this.oldest.next().value ?? '');
  }

  /** What an earlier process of the same member was answered to such a question; null: nothing. */
  to(question: Envelope, process: SimProcess): Envelope | null {
    if (question.body.kind.endsWith('-reply')) return null;
    const known = this.kept.get(`${question.from}>${question.to} ${numberOf(question.body) ?? ''}`);
    return known === undefined || known.process === process ? null : known.answer;
  }
}
