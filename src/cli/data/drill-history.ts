// Reads past runs from a directory, repositories, or both, for `drill history` and `drill report`.
import {
  type Command,
  commandText,
  flagWords,
  formatCommand,
  placeholder,
  PROGRAM,
  shellCommand,
  type Word,
} from '../../engine/model/command.ts';
import { RESTORE_DRILL } from '../../engine/model/drill-names.ts';
import type { DrillRecord, DrillRestore } from '../../engine/model/drill-record.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { counted, showList } from '../../engine/model/measure-words.ts';
import { nameRepository } from '../../engine/model/proof.ts';
import type { PastRuns } from '../../engine/workflows/drill/backups.ts';
import { readHistory } from '../../engine/workflows/drill/history.ts';

/** If repositories are named, the runs of every other backup are left out. */
export async function readPastRuns(
  directory: string | undefined,
  repos: readonly string[],
): Promise<PastRuns & { findings: Finding[] }> {
  const own = directory === undefined ? { records: [], findings: [] } : readHistory(directory);
  if (repos.length === 0) return { ...own, repositories: [] };
  const read = await Promise.all(repos.map((repo) => readRepository(repo, own.records)));
  const repositories = [...new Map(read.map((each) => [nameRepository(each.repository), each])).values()];
  const records = [
    ...repositories.flatMap((each) => each.records),
    ...own.records.filter(({ proof }) => proof === undefined),
  ].sort((a, b) => a.startedAt.localeCompare(b.startedAt));
  const findings = repositories.flatMap(({ source, findings }) =>
    findings.map((each) => (repositories.length === 1 ? each : { ...each, message: `${source}: ${each.message}` })),
  );
  const ids = new Set(records.map(({ drillId }) => drillId));
  const left = own.records.filter(({ drillId }) => !ids.has(drillId)).length;
  const message = `left out, because nothing ties them to ${showList(repos, 'or')}: ${counted(left, 'run')} in ${directory}`;
  if (left > 0) findings.push(finding('drill-of-other-backup', 'info', message));
  return { records, repositories, findings: [...own.findings, ...findings] };
}

async function readRepository(repo: string, own: readonly DrillRecord[]) {
  const { openRepository } = await import('../../engine/workflows/repository/open.ts');
  const { readRepositoryHistory } = await import('../../engine/workflows/drill/repository-history.ts');
  return readRepositoryHistory(
    await openRepository(repo),
    ({ kind, content }, isEncrypted) => {
      const flags = { repo, identity: isEncrypted ? placeholder('file') : undefined };
      if (kind === 'drill') return formatCommand(repeatRestore(flags, content?.place));
      return kind === 'rehearsal'
        ? commandText('snapshot rehearse', [], flags)
        : commandText('snapshot verify', [], flags);
    },
    own,
  );
}

/** The repository does not keep the operator's checks. */
function repeatRestore(flags: Record<string, Word | undefined>, place: DrillRestore['place'] | undefined): Command {
  const flag = { hosts: 'host', statefulset: 'statefulset', containers: 'container', local: null }[
    place?.kind ?? 'hosts'
  ];
  const targets = flag === null ? {} : { [flag]: place?.names.join(',') || placeholder('spares') };
  return shellCommand(PROGRAM, 'drill', 'run', RESTORE_DRILL, ...flagWords({ ...flags, ...targets }));
}
