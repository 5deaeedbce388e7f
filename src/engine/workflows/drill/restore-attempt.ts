// Makes the record of a restore drill again from what a repository has kept of it.
import { FINISHED_CHECK, RESTORE_DRILL } from '../../model/drill-names.ts';
import type { DrillRecord, DrillRestore } from '../../model/drill-record.ts';
import { asSentence } from '../../model/measure-words.ts';
import { describeObjectives } from '../../report/words.ts';
import { type Attempt, type Content, describeOutcome } from '../repository/attempts/attempt.ts';
import { type AttemptRun, recordOfAttempt } from './rehearsal-record.ts';

const NOT_KEPT = 'The repository keeps no command lines and no output of checks or servers.';

/** @param run Its `nodes` are used for a drill that has not recorded its own, because it was killed. */
export function recordOfDrillAttempt(attempt: Attempt, run: AttemptRun & { readonly nodes: number }): DrillRecord {
  const { backup: _backup, ...common } = recordOfAttempt(attempt, run);
  const { drill } = attempt.content ?? {};
  const restore = describeRestore(attempt, run.repository);
  const ended = `the drill ${describeOutcome(attempt)}`;
  const record = {
    ...common,
    scenario: RESTORE_DRILL,
    title: 'A backup is restored onto spare servers',
    nodes: restore.place.names.length || run.nodes,
    restore,
    timeline: { ...common.timeline, zeroIs: 'the drill begins' },
  };
  if (drill === undefined)
    return { ...record, statement: writeStatement(run.repository, asSentence(ended), 'No objective was measured.') };
  const { objectives, rpoMs, verdict, title, seed, nodes, service, environment, startedAt, durationMs, rtoMs } = drill;
  const kept = { objectives, verdict, title, seed, nodes, service, environment, startedAt, durationMs, rtoMs };
  const held = objectives.length === 0 ? 'No objective was measured.' : describeObjectives(objectives);
  return {
    ...record,
    ...kept,
    ...(rpoMs !== undefined && { rpoMs }),
    checks: (attempt.content?.checks ?? []).map(({ name, ok }) => ({
      name,
      ok,
      detail: name === FINISHED_CHECK && ok !== true ? ended : '',
    })),
    hosts: drill.hosts.map((host) => ({ ...host, found: null })),
    events: drill.events.map((event) => ({ ...event, detail: '' })),
    statement: writeStatement(run.repository, asSentence(ended), held),
    controls: drill.controls,
  };
}

function describeRestore({ content, mode }: Attempt, repository: string): DrillRestore {
  const { snapshot, reached, place, drill }: Partial<Content> = content ?? {};
  const facts = { source: repository, place: place ?? { kind: 'hosts' as const, names: [] } };
  if (drill === undefined) {
    const unknown = { snapshot: null, reached: null, keys: null, cut: null };
    const cleanUp = { isDone: false, detail: 'the drill has recorded no end' };
    return { ...facts, ...unknown, point: mode === 'point' ? 'given' : 'latest', cleanUp };
  }
  const { point, keys, sha256, cut, isClean } = drill;
  return {
    ...facts,
    snapshot:
      snapshot === undefined || sha256 === null
        ? null
        : { path: `${repository}/${snapshot.object}`, bytes: snapshot.bytes, sha256, takenAt: snapshot.takenAt },
    point,
    reached: reached === undefined ? null : { ...reached, replayed: reached.replayed ?? 0 },
    keys,
    cut: cut && { ...cut, detail: '' },
    cleanUp: { isDone: isClean, detail: '' },
  };
}

function writeStatement(repository: string, result: string, objectives: string): string[] {
  return [
    'Nothing was broken. The drill assumes that this repository is all that is left of the cluster.',
    `A restore from ${repository} was tried. This report is made from the history of that repository. ${NOT_KEPT}`,
    result,
    'The switch of your clients to the restored cluster was not tested.',
    objectives,
  ];
}
