import type { AnyMachine } from '../../raft/machines/memory/machine.ts';
import * as checks from './checks.ts';
import { runSteps, type Steps } from './steps.ts';
import { Subject } from './subject.ts';

/** The input for the conformance tests of a state machine. */
export interface ConformanceSample {
  /** A new machine, without state. */
  readonly create: () => AnyMachine;
  /** Commands as clients send them, including some that the machine refuses. */
  readonly commands: readonly Uint8Array[];
  /** Queries whose answers show the state. */
  readonly queries: readonly Uint8Array[];
  /** The sample of the version that you upgrade from. It adds a test that both versions can share a cluster. */
  readonly previous?: ConformanceSample | undefined;
}

/** One test, for any test runner: `for (const { name, run } of conformance(sample)) it(name, run)`. */
export interface ConformanceTest {
  readonly name: string;
  /** Throws when the test fails. For a `StreamMachine` it may return a promise, which has to be awaited. */
  readonly run: () => void | Promise<void>;
}

/** Tests what the engine relies on. A machine that fails one lets members diverge, or loses data at a restart. */
export function conformance(sample: ConformanceSample): ConformanceTest[] {
  const trial = toTrial(sample);
  const { previous } = sample;
  const stepped = (check: (trial: checks.Trial) => Steps) => () => runSteps(check(trial));
  return Object.entries({
    'has commands and queries to be tried with': () => checks.checkSample(trial),
    'gives equal results and equal snapshots for equal commands': stepped(checks.checkDeterminism),
    'does a command once when its session sends it again, and gives the first result': () => checks.checkRetries(trial),
    'goes on from a snapshot as if it had never stopped': stepped(checks.checkRestarts),
    'keeps a snapshot as it was taken, whatever comes after it': stepped(checks.checkIsolation),
    'forgets its old state when it is restored': stepped(checks.checkReplacement),
    'is not changed by a query': stepped(checks.checkQueries),
    'keeps no hold of the bytes it is given': stepped(checks.checkBuffers),
    'answers broken commands, and never throws': stepped(checks.checkBrokenCommands),
    ...(previous && {
      'shares a log and snapshots with its previous version': () =>
        runSteps(checks.checkUpgrade(trial.create, toTrial(previous))),
    }),
  }).map(([name, run]) => ({ name, run }));
}

function toTrial({ create, commands, queries }: ConformanceSample): checks.Trial {
  return { create: () => new Subject(create(), queries), commands, queries };
}
