import assert from 'node:assert/strict';
import path from 'node:path';
import {
  judgeRestart,
  type Observation,
  type Restart,
  type Verdict,
} from '../../../../src/engine/workflows/upgrade/restart-verdict.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { goldenScripts } from '../../../helpers/golden-script.ts';
import type { ScriptedCluster } from '../../../helpers/scripted-cluster.ts';

const RESTART =
  /^restart by=(?<by>hook|service|operator) kind=(?<kind>\w+) from=(?<from>\S+) to=(?<to>\S+) mark=(?<mark>\d+)(?: timeout=(?<timeout>\d+)s)?$/;
const LOOK =
  /^at (?<at>\d+)s (?<state>healthy|down|unlisted|no-answer)(?<noLeader> no-leader)?(?: version=(?<version>\S+))?(?: index=(?<index>\d+))?(?: process=(?<sign>restarted|same|unknown)(?<closed> closed)?)?(?<confirmed> confirmed)?$/;

function parse(pattern: RegExp, line: string): Record<string, string | undefined> {
  return pattern.exec(line)?.groups ?? assert.fail(`not understood: ${line}`);
}

function parseRestart(line: string): Restart {
  const { by, kind = '', from = '', to = '', mark, timeout = '14400' } = parse(RESTART, line);
  return { by: by as Restart['by'], kind, from, to, mark: Number(mark), timeoutMs: 1000 * Number(timeout) };
}

function parseObservation(line: string): Observation {
  const { at, state, noLeader, version = null, index, sign, closed, confirmed } = parse(LOOK, line);
  const member = { healthy: state === 'healthy', version, matchIndex: index === undefined ? null : Number(index) };
  return {
    waitedMs: 1000 * Number(at),
    hasLeader: state !== 'no-answer' && noLeader === undefined,
    member: state === 'healthy' || state === 'down' ? member : null,
    process: sign === undefined ? null : { sign: sign as 'same', isListening: closed === undefined },
    isConfirmed: confirmed !== undefined,
  };
}

function show(verdict: Verdict): string {
  if (verdict.state === 'back') return verdict.isObserved ? 'back' : 'back, not observed';
  return verdict.state === 'waiting' ? `waiting for ${verdict.awaited}` : `failed: ${verdict.cause}`;
}

/** The first line of a script describes the restart. Each further line is one observation, and prints the verdict. */
function scriptedRestart(): Pick<ScriptedCluster, 'run'> {
  let restart: Restart | null = null;
  let verdict: Verdict | null = null;
  return {
    run(line) {
      if (restart === null) {
        restart = parseRestart(line);
        return ['ok'];
      }
      assert.equal(verdict?.state ?? 'waiting', 'waiting', 'the wait has ended');
      verdict = judgeRestart(restart, parseObservation(line), verdict);
      return [show(verdict)];
    },
  };
}

// The verdicts in these files are derived from the rules. Edit them, and do not record them with UPDATE_GOLDEN.
describe('upgrade: whether a restarted member is back', () => {
  const scripts = goldenScripts(path.join(ROOT, 'test/testdata/restarts'));

  it('has its scripts', () => assert.ok(scripts.length >= 25, `${scripts.length} scripts`));

  for (const script of scripts) it(script.name, () => script.check(scriptedRestart() as ScriptedCluster));
});
