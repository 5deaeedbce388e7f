// The facts of a restore drill that an auditor asks for first. The report and the screen show the same ones.
import { FINISHED_CHECK, nameOwnCheck } from '../../model/drill-names.ts';
import type { DrillRecord, DrillRestore } from '../../model/drill-record.ts';
import { asSentence, counted } from '../../model/measure-words.ts';
import type { KeyFact } from '../../model/report-page.ts';
import { describeSnapshot, describeState } from '../../report/backup-words.ts';

const POINTS: Readonly<Record<DrillRestore['point'], string>> = {
  latest: 'The latest point',
  given: 'A point that the operator chose',
  drawn: 'A point drawn at random',
};
/** The name that a rehearsal gives to each check of the operator's. */
const REHEARSED_CHECK = 'check';
/** More names than these would push the rest off the first screen. The list of checks has them all. */
const MOST_NAMES = 4;

export function listRestoreFacts(record: DrillRecord, restore: DrillRestore): KeyFact[] {
  const { source, snapshot, cut, cleanUp } = restore;
  const sentence = (detail: string): string => (detail === '' ? '' : asSentence(detail, restore.place.names));
  const allowed = cut?.allowed.length ? `Left open: ${cut.allowed.join('; ')}.` : '';
  return [
    snapshot === null
      ? { name: 'Backup', value: `${source}. No verified snapshot is on record.` }
      : { name: 'Backup', value: describeSnapshot(snapshot), sha256: snapshot.sha256 },
    { name: 'Restored', value: describePoint(record, restore) },
    { name: 'Where', value: asSentence(describePlace(restore.place)) },
    describeChecks(record),
    cut === null
      ? { name: 'Isolation', value: 'No cut is on record.' }
      : {
          name: 'Isolation',
          verdict: cut.isProven ? { text: 'Proven', tone: 'good' } : { text: 'Not proven', tone: 'caution' },
          value: `${sentence(cut.detail)} ${allowed}`.trim(),
        },
    {
      name: 'Clean-up',
      verdict: cleanUp.isDone ? { text: 'Done', tone: 'good' } : { text: 'Not done', tone: 'bad' },
      value: [cleanUp.isDone ? [] : 'Data of the backup may be left there.', sentence(cleanUp.detail)].flat().join(' '),
    },
  ];
}

/** A drill knows the state before it has restored it. */
function describePoint({ checks }: DrillRecord, { point, reached, keys }: DrillRestore): string {
  if (reached === null) return `${POINTS[point]} was wanted. No restored state is on record.`;
  const state = describeState({ ...reached, keys });
  return checks.some(({ name }) => name === FINISHED_CHECK)
    ? `The drill ended early. ${POINTS[point]} was being tried: ${state}`
    : `${POINTS[point]}: ${state}`;
}

export function describePlace({ kind, names }: DrillRestore['place']): string {
  if (kind === 'local') return "one isolated server on the operator's machine";
  if (names.length === 0) return 'not on record';
  if (kind === 'statefulset') return `the StatefulSet ${names.join(', ')}`;
  return `${counted(names.length, kind === 'hosts' ? 'spare host' : 'container')}: ${names.join(', ')}`;
}

/** The mark of an early end is no check of the copy. */
export function listRealChecks({ checks }: Pick<DrillRecord, 'checks'>): DrillRecord['checks'] {
  return checks.filter(({ name }) => name !== FINISHED_CHECK);
}

/**
 * Why a run did not pass, for the places that are read by others than its operator. What a check has printed can be a
 * stored value, so it is left to the list of checks.
 */
export function describeProblem({ problem, checks }: Pick<DrillRecord, 'problem' | 'checks'>): string | null {
  const failed = checks.find(({ ok }) => ok === false);
  if (problem === null || failed === undefined || failed.detail === '') return problem;
  const command = failed.name === REHEARSED_CHECK ? '--check' : nameOwnCheck(failed.name);
  return command === null ? problem : `Your check failed: ${command}`;
}

function describeChecks(record: DrillRecord): KeyFact {
  const checks = listRealChecks(record);
  if (checks.length === 0) return { name: 'Checked', value: 'Nothing.' };
  const list = (wanted: typeof checks): string => {
    // Those that did not pass come first, so that they are never left out.
    const names = wanted
      .toSorted((a, b) => Number(a.ok ?? 0.5) - Number(b.ok ?? 0.5))
      .map(({ name, ok }) => `${nameOwnCheck(name) ?? name}${ok ? '' : ok === null ? ' (not run)' : ' (FAILED)'}`);
    const more = names.length > MOST_NAMES + 1 ? names.splice(MOST_NAMES) : [];
    return [...names, ...(more.length === 0 ? [] : [`and ${more.length} more`])].join('; ');
  };
  const own = checks.filter(({ name }) => nameOwnCheck(name) !== null);
  const builtIn = checks.filter((check) => !own.includes(check));
  const sentences = [
    own.length === 0 ? 'No check of your own was run.' : `Your own: ${list(own)}.`,
    builtIn.length === 0 ? [] : `The tool's: ${list(builtIn)}.`,
  ];
  return { name: 'Checked', value: sentences.flat().join(' ') };
}
