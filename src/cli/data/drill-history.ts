// Reads past runs from a directory, a repository, or both, for `drill history` and `drill report`.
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
import type { DrillRestore } from '../../engine/model/drill-record.ts';
import { readHistory } from '../../engine/workflows/drill/history.ts';
import type { RepositoryHistory } from '../../engine/workflows/drill/repository-history.ts';

/** A run that is in both places is taken from the directory, whose record is complete. */
export async function readPastRuns(
  directory: string | undefined,
  repo: string | undefined,
): Promise<RepositoryHistory> {
  const none = { records: [], findings: [], outdated: new Set<string>() };
  const own = directory === undefined ? none : readHistory(directory);
  const kept = repo === undefined ? none : await readRepository(repo);
  const records = new Map([...kept.records, ...own.records].map((record) => [record.drillId, record]));
  return {
    records: [...records.values()].sort((a, b) => Date.parse(a.startedAt) - Date.parse(b.startedAt)),
    findings: [...own.findings, ...kept.findings],
    outdated: kept.outdated,
  };
}

async function readRepository(repo: string) {
  const { openRepository } = await import('../../engine/workflows/repository/open.ts');
  const { readRepositoryHistory } = await import('../../engine/workflows/drill/repository-history.ts');
  return readRepositoryHistory(await openRepository(repo), ({ kind, content }, isEncrypted) => {
    const flags = { repo, identity: isEncrypted ? placeholder('file') : undefined };
    if (kind === 'drill') return formatCommand(repeatRestore(flags, content?.place));
    return kind === 'rehearsal'
      ? commandText('snapshot rehearse', [], flags)
      : commandText('snapshot verify', [], flags);
  });
}

/** The repository does not keep the operator's checks. */
function repeatRestore(flags: Record<string, Word | undefined>, place: DrillRestore['place'] | undefined): Command {
  const flag = { hosts: 'host', statefulset: 'statefulset', containers: 'container', local: null }[
    place?.kind ?? 'hosts'
  ];
  const targets = flag === null ? {} : { [flag]: place?.names.join(',') || placeholder('spares') };
  return shellCommand(PROGRAM, 'drill', 'run', RESTORE_DRILL, ...flagWords({ ...flags, ...targets }));
}
