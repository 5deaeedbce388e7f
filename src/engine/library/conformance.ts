import assert from 'node:assert/strict';
import type { Machine } from '../raft/machines/memory/machine.ts';
import { MemoryMachine } from '../raft/machines/memory/memory-machine.ts';
import { encodeSessionCall } from '../raft/native/session-call.ts';
import type { SessionCall } from '../raft/ports/state-machine.ts';

/** The input for the conformance tests of a state machine. */
export interface ConformanceSample {
  /** A new machine, without state. */
  readonly create: () => Machine;
  /** Commands as clients send them, including some that the machine refuses. */
  readonly commands: readonly Uint8Array[];
  /** Queries whose answers show the state. */
  readonly queries: readonly Uint8Array[];
}

/** One test, for any test runner: `for (const { name, run } of conformance(sample)) it(name, run)`. */
export interface ConformanceTest {
  readonly name: string;
  /** @throws {assert.AssertionError} When the test fails. */
  readonly run: () => void;
}

const FIRST_TIME_MS = Date.UTC(2026, 0, 1);
/** 400 days, an hour, a minute and a second: it shows in whatever unit a machine reads the clock. */
const LATER_MS = 400 * 86_400_000 + 3_661_001;

/** Tests what the engine relies on. A machine that fails one lets members diverge, or loses data at a restart. */
export function conformance({ create, commands, queries }: ConformanceSample): ConformanceTest[] {
  const half = Math.ceil(commands.length / 2);
  const apply = (machine: Machine, from = 0, to = commands.length): string[] =>
    commands
      .slice(from, to)
      .map((command, at) => hex(machine.apply(command, { index: from + at + 2, timeMs: FIRST_TIME_MS + from + at })));
  const answers = (machine: Machine): string[] => queries.map((query) => hex(machine.query(query)));
  const restored = (snapshot: Uint8Array): Machine => {
    const machine = create();
    machine.restore(snapshot);
    return machine;
  };
  return [
    {
      name: 'has commands and queries to be tried with',
      run: () => {
        assert.ok(commands.length >= 2, 'give at least two commands');
        const [empty, full] = [create(), create()];
        apply(full);
        assert.notDeepEqual(answers(full), answers(empty), 'the queries do not show what the commands did');
      },
    },
    {
      name: 'gives equal results and equal snapshots for equal commands',
      run: () => {
        const life = (): object => {
          const machine = create();
          return { results: apply(machine), answers: answers(machine), snapshot: hex(machine.snapshot()) };
        };
        assert.deepEqual(later(life), life());
      },
    },
    {
      name: 'does a command once when its session sends it again, and gives the first result',
      run: () => {
        const [machine, reference] = [create(), create()];
        assert.deepEqual(applyWithRetries(machine, commands), apply(reference));
        assert.deepEqual(answers(machine), answers(reference));
      },
    },
    {
      name: 'goes on from a snapshot as if it had never stopped',
      run: () => {
        const whole = create();
        apply(whole, 0, half);
        const copy = restored(whole.snapshot());
        assert.deepEqual(answers(copy), answers(whole));
        assert.deepEqual(apply(copy, half), apply(whole, half));
        assert.equal(hex(copy.snapshot()), hex(whole.snapshot()));
      },
    },
    {
      name: 'keeps a snapshot as it was taken, whatever comes after it',
      run: () => {
        const machine = create();
        apply(machine, 0, half);
        const snapshot = machine.snapshot();
        const before = hex(snapshot);
        apply(machine, half);
        assert.equal(hex(snapshot), before, 'a later command changed the snapshot');
      },
    },
    {
      name: 'forgets its old state when it is restored',
      run: () => {
        const machine = create();
        const empty = machine.snapshot();
        apply(machine);
        machine.restore(empty);
        assert.deepEqual(answers(machine), answers(create()));
      },
    },
    {
      name: 'is not changed by a query',
      run: () => {
        const machine = create();
        apply(machine);
        const before = hex(machine.snapshot());
        answers(machine);
        assert.equal(hex(machine.snapshot()), before);
      },
    },
    {
      name: 'keeps no hold of the bytes it is given',
      run: () => {
        const [machine, reference] = [create(), create()];
        apply(reference);
        for (const [at, command] of commands.entries()) {
          const bytes = Uint8Array.from(command);
          machine.apply(bytes, { index: at + 2, timeMs: FIRST_TIME_MS + at });
          bytes.fill(0);
        }
        assert.deepEqual(
          answers(machine),
          answers(reference),
          'the buffer of a command is used again: copy what you keep',
        );
      },
    },
    {
      name: 'answers broken commands and queries, and never throws',
      run: () => {
        const machine = create();
        apply(machine);
        const samples = [...commands, ...queries, new Uint8Array(0), Uint8Array.of(0), Uint8Array.of(0xff, 0xfe)];
        for (const sample of samples) {
          for (const broken of [
            sample.subarray(0, sample.length >> 1),
            Uint8Array.from(sample, (byte) => byte ^ 0x55),
          ]) {
            assert.doesNotThrow(() => machine.query(broken), `query ${hex(broken)}`);
            assert.doesNotThrow(
              () => machine.apply(broken, { index: 1_000_000, timeMs: FIRST_TIME_MS }),
              `command ${hex(broken)}: an exception would stop every member`,
            );
          }
        }
      },
    },
  ];
}

/** Runs with the clocks more than a year ahead, as on a member that applies its log after a restart. */
function later<T>(run: () => T): T {
  const [RealDate, steadyMs] = [Date, performance.now()];
  const nowMs = (): number => RealDate.now() + LATER_MS;
  globalThis.Date = new Proxy(RealDate, {
    construct: (target, given: unknown[]) => Reflect.construct(target, given.length === 0 ? [nowMs()] : given) as Date,
    get: (target, name): unknown => (name === 'now' ? nowMs : Reflect.get(target, name)),
  });
  performance.now = () => steadyMs + LATER_MS;
  try {
    return run();
  } finally {
    globalThis.Date = RealDate;
    Reflect.deleteProperty(performance, 'now');
  }
}

/** Sends each command twice through the engine's sessions, and returns the answers to the retries. */
function applyWithRetries(machine: Machine, commands: readonly Uint8Array[]): string[] {
  const member = new MemoryMachine(machine);
  // Each command gets its own session, and the same log position as in the other tests.
  const calls = commands.map((_, at): SessionCall => ({ generation: 1, index: at + 1, sequence: 1, lowestOpen: 1 }));
  const send = (call: SessionCall, command: Uint8Array, index: number): void => {
    const payload = encodeSessionCall(call, command);
    void member.apply([{ index, term: 1, wallClockMs: FIRST_TIME_MS + index - 2, kind: 'session', payload }], index);
  };
  return calls.map((call, at) => {
    const command = commands[at] as Uint8Array;
    send({ ...call, index: 0 }, new Uint8Array(0), call.index);
    send(call, command, at + 2);
    send(call, command, at + 2);
    const answer = member.earlier(call);
    assert.ok(answer?.kind === 'done', `the result of command ${at + 1} is too long to be kept for a retry`);
    return hex(answer.result);
  });
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
