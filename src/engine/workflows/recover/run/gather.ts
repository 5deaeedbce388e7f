import { describeProduct } from '../../../cluster/inquire.ts';
import { productNamed, SNAPSHOT_FORMATS } from '../../../products/index.ts';
import { machineOf } from '../../../sites/containers/container-host.ts';
import type { Host } from '../../../sites/host.ts';
import { listOverrides } from './attestation.ts';
import type { BackupFacts, CourseFacts, HostHistory, RunFacts } from '../../../cluster/situation/facts.ts';
import { listGivenUp } from './given-up.ts';
import type { RunJournal } from './journal.ts';
import type { RunBackup, RunOptions } from './options.ts';
import { describePoint, targetOf } from './target.ts';
import type { RunCase } from './run-case.ts';
import type { Survey, SurveyedHost } from './survey.ts';

/** Where the facts of a decision come from. */
export interface Sources extends RunBackup {
  readonly survey: Survey;
  readonly runCase: RunCase;
  readonly options: RunOptions;
}

/** Reduces the survey, the backup, the journal and the flags to plain data. */
export function gatherFacts(sources: Sources): CourseFacts {
  const { survey, options } = sources;
  return {
    product: describeProduct((survey.hosts[0] as SurveyedHost).server.product),
    installer: survey.hosts[0]?.server.owner?.title,
    hosts: survey.hosts.map(({ server: _server, ...facts }) => facts),
    missing: survey.missing,
    workload: survey.workload,
    ...(areContained(options.hosts) && { areContained: true }),
    backup: describeBackup(sources),
    run: describeRun(sources.runCase.journal, sources),
    flags: {
      keep: followKeep(sources.runCase.journal, options.keep),
      replace: options.replace ?? [],
      selfAddress: options.selfAddress ?? null,
      overrides: listOverrides(sources.runCase.journal, options),
      ...(options.drill !== undefined && { isCutOff: true }),
      salvage: options.salvage === true ? 'partial' : 'exact',
    },
  };
}

/** `--keep` names a cluster, whose best source may be another host. The same flag then means the cluster that was rebuilt. */
function followKeep({ rebuild, binding }: RunJournal, keep: string | undefined): string | null {
  return rebuild !== null && keep !== undefined && keep === binding?.keep ? rebuild.host : (keep ?? null);
}

function areContained(hosts: readonly Host[]): boolean {
  const machines = new Set(hosts.map((host) => machineOf(host)?.name));
  return machines.size === 1 && hosts.every(({ abilities }) => !abilities.isNamedByAddress);
}

function describeBackup({ snapshot, fetched, kin, options }: Sources): BackupFacts | null {
  if (snapshot === null) return null;
  const name = SNAPSHOT_FORMATS.get(snapshot.format)?.product ?? null;
  return {
    snapshot,
    flag: fetched === undefined ? '--snapshot' : options.isRepoOptional === true ? 'profile' : '--repo',
    point: describePoint(targetOf(options)) ?? undefined,
    ...(kin && { kin }),
    shippedTo: fetched?.shipped.commitFloor ?? 0,
    ageMs: snapshot.takenAt === null ? undefined : Date.now() - Date.parse(snapshot.takenAt),
    product: name === null ? null : { name, title: productNamed(name).title },
  };
}

function describeRun(journal: RunJournal, { survey, options, runCase }: Sources): RunFacts {
  const confirmed = journal.all('confirmed');
  const { rebuild } = journal;
  const joined = journal.sinceRebuild('joined').map(({ host }) => host);
  const givenUp = journal.isOpen ? listGivenUp(journal) : [];
  const stopped = journal.previews.deciding?.hosts.filter(({ action }) => action === 'rejoin').map(({ host }) => host);
  const lostSince = survey.missing.flatMap(({ host }) =>
    stopped?.includes(host) && journal.mayHoldOldData(host) ? host : [],
  );
  const rows = confirmed.flatMap(({ preview }) => preview.hosts).filter(({ peerAddress }) => peerAddress !== undefined);
  const asVoter = (name: string) => ({
    id: name,
    name,
    addresses: [rows.findLast(({ host }) => host === name)?.peerAddress ?? []].flat(),
  });
  const history = (host: string): HostHistory => ({
    rejoin: journal.rejoin(host)?.stage ?? null,
    mayHoldOldData: journal.mayHoldOldData(host),
    wasUnseen: journal.wasUnseen(host),
    isRenewed: rebuild?.host === host || joined.includes(host),
    isGivenUp: givenUp.some((each) => each.host === host && !each.isKept && each.entries?.isCommitted === true),
    failedStart: journal.failureOf('start', host),
    ...(journal.failureOf('step-down', host) !== null && { hasFailedStepDown: true }),
  });
  return {
    caseDir: journal.caseDir,
    rebuild: rebuild && {
      ...rebuild,
      isSwapped: runCase.isSwapped,
      source: confirmed.findLast(({ preview }) => preview.source !== null)?.preview.source ?? null,
      loss: journal.all('rebuild').at(-1)?.loss ?? { verdict: 'possible', lines: [] },
    },
    oldVoters: (rebuild && confirmed.at(-1)?.preview.oldVoters) ?? null,
    ...(rebuild && { renewed: [...new Set([rebuild.host, ...joined])].map(asVoter) }),
    ...(lostSince.length > 0 && { lostSince }),
    repeated: (options.replace ?? []).filter((word) => confirmed.some(({ replace }) => replace?.includes(word))),
    hosts: new Map(survey.hosts.map(({ name }) => [name, history(name)])),
  };
}
