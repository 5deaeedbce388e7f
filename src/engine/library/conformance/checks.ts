import assert from 'node:assert/strict';
import { MemoryMachine } from '../../raft/machines/memory/memory-machine.ts';
import { isStreaming } from '../../raft/machines/memory/snapshot-streams.ts';
import { encodeSessionCall } from '../../raft/native/session-call.ts';
import { checkMachine } from '../../raft/node/own-machine.ts';
import type { SessionCall } from '../../raft/ports/state-machine.ts';
import { breakInput } from './broken-input.ts';
import { type LoggedCommand, planHistories, planHistory } from './histories.ts';
import { OTHER_HOSTS, runOnHost } from './other-host.ts';
import type { Steps } from './steps.ts';
import { explain, showBytes, type Subject } from './subject.ts';

export interface Trial {
  readonly create: () => Subject;
  readonly commands: readonly Uint8Array[];
  readonly queries: readonly Uint8Array[];
}

/** Checks that replay the whole sample for each position in it are made at no more positions than this. */
const MAX_POSITIONS = 32;
const MAX_PIECES = 4096;

export function checkSample({ create, commands }: Trial): void {
  const subject = create();
  checkMachine(subject.machine);
  assert.ok(commands.length >= 2, 'give at least two commands');
  const empty = subject.ask();
  subject.apply(planHistory(commands));
  assert.notDeepEqual(subject.ask(), empty, 'the queries do not show what the commands did');
}

export function* checkDeterminism({ create, commands }: Trial): Steps {
  function* live(history: readonly LoggedCommand[]): Steps<object> {
    const subject = create();
    const run = (part: readonly LoggedCommand[]) => part.map((entry) => [subject.apply([entry]), subject.ask()]);
    const results = run(history.slice(0, commands.length));
    const snapshot = yield* subject.save();
    const restored = (yield* create().restore(snapshot)).ask();
    return { results, snapshot: showBytes(snapshot), restored, later: run(history.slice(commands.length)) };
  }
  for (const history of planHistories(commands)) {
    const here = yield* live(history);
    for (const host of OTHER_HOSTS)
      expectSame(yield* runOnHost(host, live(history)), here, 'a member with another clock, time zone and locale');
  }
}

/** Sends each command twice through the engine's sessions. */
export function checkRetries({ create, commands }: Trial): void {
  const [subject, reference] = [create(), create()];
  const member = new MemoryMachine(subject.machine);
  for (const [at, entry] of planHistory(commands).entries()) {
    const send = (call: SessionCall, command: Uint8Array, index: number): void => {
      const payload = encodeSessionCall(call, command);
      void member.apply([{ index, term: 1, wallClockMs: entry.timeMs, kind: 'session', payload }], index);
    };
    const expected = reference.apply([entry]);
    // Each command gets its own session, and the same log position as in the reference.
    const call = { generation: 1, index: at + 1, sequence: 1, lowestOpen: 1 };
    send({ ...call, index: 0 }, new Uint8Array(0), call.index);
    send(call, entry.command, entry.index);
    send(call, entry.command, entry.index);
    const answer = member.earlier(call);
    assert.ok(answer?.kind === 'done', `the result of command ${at + 1} is too long to be kept for a retry`);
    assert.deepEqual([showBytes(answer.result)], expected);
  }
  assert.deepEqual(subject.ask(), reference.ask());
}

export function* checkRestarts({ create, commands }: Trial): Steps {
  for (const history of planHistories(commands)) {
    const whole = create();
    let snapshot = yield* whole.save();
    for (const entry of history) {
      const who = `a member that was restored before the command ${showBytes(entry.command).slice(0, 200)}`;
      const copy = yield* create().restore(snapshot);
      expectSame(copy.ask(), whole.ask(), who);
      expectSame(copy.apply([entry]), whole.apply([entry]), who);
      snapshot = yield* whole.save();
      expectSame(showBytes(yield* copy.save()), showBytes(snapshot), who);
    }
  }
  for (const { subject } of visitPositions({ create, commands })) {
    if (!isStreaming(subject.machine)) return;
    const snapshot = yield* subject.save();
    const least = Math.ceil(snapshot.length / MAX_PIECES);
    for (const pieceBytes of [least, least + 6]) {
      const copy = yield* create().restore(snapshot, pieceBytes);
      expectSame(yield* copy.observe(), yield* subject.observe(), `a member that read ${pieceBytes} bytes at a time`);
    }
  }
}

export function* checkIsolation(trial: Trial): Steps {
  // The later commands arrive all before the first chunk, all after it, or one for each chunk.
  const paces = [() => Infinity, (chunksRead: number) => (chunksRead === 0 ? 0 : Infinity), () => 1];
  for (const pace of paces)
    for (const { subject, before, after } of visitPositions(trial)) {
      const reference = trial.create();
      reference.apply(before);
      const waiting = [...after];
      const results: string[] = [];
      const snapshot = yield* subject.save((chunksRead) => {
        for (const entry of waiting.splice(0, pace(chunksRead)))
          results.push(...subject.apply([entry]), ...subject.ask());
        return true;
      });
      const copy = yield* trial.create().restore(snapshot);
      expectSame(yield* copy.observe(), yield* reference.observe(), 'a snapshot that was read during later commands');
      const applied = after.slice(0, after.length - waiting.length);
      const expected = applied.flatMap((entry) => [...reference.apply([entry]), ...reference.ask()]);
      expectSame(results, expected, 'a member that is writing a snapshot');
      yield* expectSameFuture(subject, reference, waiting, 'a member that has written a snapshot');
    }
  for (const maxChunks of [0, 1])
    for (const { subject, before, after } of visitPositions(trial)) {
      const reference = trial.create();
      reference.apply(before);
      yield* subject.save((chunksRead) => chunksRead < maxChunks);
      yield* expectSameFuture(subject, reference, after, 'a member that closed a snapshot before its end');
    }
}

export function* checkReplacement(trial: Trial): Steps {
  for (const isInterrupted of [false, true])
    for (const { subject, after } of visitPositions(trial)) {
      const used = trial.create();
      used.apply(planHistory(trial.commands));
      used.ask();
      if (isInterrupted) {
        if (!isStreaming(used.machine)) return;
        const damage = new Error('the snapshot is damaged');
        try {
          yield* used.restore((yield* used.save()).subarray(0, -1), undefined, damage);
        } catch (error) {
          if (error !== damage) throw error;
        }
      }
      yield* used.restore(yield* subject.save());
      const who = `a member that was restored ${isInterrupted ? 'after a damaged snapshot' : 'over another state'}`;
      yield* expectSameFuture(used, subject, after, who);
    }
}

export function* checkQueries(trial: Trial): Steps {
  const queries = [...trial.queries, ...trial.commands, ...trial.queries.flatMap((query) => [...breakInput(query)])];
  for (const { subject, before, after } of visitPositions(trial)) {
    const reference = trial.create();
    reference.apply(before);
    subject.ask(queries);
    const who = 'a member that has answered queries';
    expectSame(showBytes(yield* subject.save()), showBytes(yield* reference.save()), who);
    expectSame(subject.apply(after), reference.apply(after), who);
    expectSame(subject.ask(), reference.ask(), who);
  }
}

export function* checkBuffers({ create, commands }: Trial): Steps {
  const [subject, reference] = [create(), create()];
  const who = 'the buffer of a command is used again, so copy what you keep: a member whose buffers were overwritten';
  for (const entry of planHistory(commands)) {
    expectSame(
      subject.apply([entry], (given) => given.fill(0)),
      reference.apply([entry]),
      who,
    );
    expectSame(yield* subject.observe(), yield* reference.observe(), who);
  }
}

export function* checkBrokenCommands({ create, commands, queries }: Trial): Steps {
  // All of them reach one machine, each just before the command that it was made from.
  const samples = [...commands, ...queries];
  create().apply(planHistory(samples.flatMap((sample) => [...breakInput(sample), sample])));
  // One that is accepted can hide the next, or do its harm later. So each also replaces its command in a log of its own.
  for (const at of pickPositions(commands.length - 1))
    for (const broken of breakInput(commands[at] as Uint8Array)) {
      const history = planHistory(commands.with(at, broken));
      try {
        const subject = create();
        subject.apply(history.slice(0, at + 1));
        const copy = yield* create().restore(yield* subject.save());
        const after = history.slice(at + 1, at + 1 + MAX_POSITIONS);
        expectSame([copy.apply(after), copy.ask()], [subject.apply(after), subject.ask()], 'a restored member');
      } catch (cause) {
        throw explain(`with ${showBytes(broken).slice(0, 200)} in place of command ${at + 1}`, cause);
      }
    }
}

/** During an upgrade both versions apply one log, and either may send its snapshot to the other. */
export function* checkUpgrade(create: Trial['create'], previous: Trial): Steps {
  assert.ok(previous.commands.length >= 2, 'give at least two commands of the previous version');
  assert.equal(create().machine.name, previous.create().machine.name, 'the name of a state machine cannot change');
  for (const history of planHistories(previous.commands)) {
    const [old, upgraded] = [previous.create(), create()];
    for (const entry of history) {
      const others = {
        'the new version': upgraded,
        'the new version on a snapshot of the previous one': yield* create().restore(yield* old.save()),
        'the previous version on a snapshot of the new one': yield* previous.create().restore(yield* upgraded.save()),
      };
      const expected = [old.apply([entry]), old.ask()];
      for (const [who, other] of Object.entries(others))
        expectSame([other.apply([entry]), other.ask(previous.queries)], expected, who);
    }
  }
  // Commands that were refused are in the log too.
  const broken = planHistory(previous.commands.flatMap((command) => [...breakInput(command), command]));
  const [old, upgraded] = [previous.create(), create()];
  for (const entry of broken) {
    let expected: string[];
    try {
      expected = old.apply([entry]);
    } catch {
      return; // No log goes on after this command, and the new version may be the fix for it.
    }
    expectSame(
      upgraded.apply([entry]),
      expected,
      `the new version's result for ${showBytes(entry.command).slice(0, 200)}`,
    );
  }
}

/** Yields a new machine at each position of the sample, with the commands that it has applied and those to come. */
function* visitPositions({ create, commands }: Pick<Trial, 'create' | 'commands'>): Generator<{
  subject: Subject;
  before: LoggedCommand[];
  after: LoggedCommand[];
}> {
  const history = planHistory([...commands, ...commands]);
  for (const at of pickPositions(commands.length)) {
    const [subject, before] = [create(), history.slice(0, at)];
    subject.apply(before);
    yield { subject, before, after: history.slice(at, at + commands.length) };
  }
}

/** Spreads positions evenly from 0 to `last`. */
function pickPositions(last: number): number[] {
  const steps = Math.min(last, MAX_POSITIONS);
  return Array.from({ length: steps + 1 }, (_, step) => Math.round((step * last) / Math.max(1, steps)));
}

function* expectSameFuture(subject: Subject, reference: Subject, after: readonly LoggedCommand[], who: string): Steps {
  expectSame(subject.ask(), reference.ask(), who);
  expectSame(subject.apply(after), reference.apply(after), who);
  expectSame(yield* subject.observe(), yield* reference.observe(), who);
}

function expectSame<T>(actual: T, expected: T, who: string): void {
  try {
    assert.deepEqual(actual, expected);
  } catch (cause) {
    throw explain(`${who} differs`, cause);
  }
}
