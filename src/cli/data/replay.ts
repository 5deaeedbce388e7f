import type { FindRemoteProgram } from '../../engine/disk/replay.ts';
import { UsageError } from '../../engine/errors.ts';
import type { ToolCommand } from '../../engine/model/command.ts';
import { counted } from '../../engine/model/measure-words.ts';
import type { Progress } from '../../engine/model/reading.ts';
import { STORES } from '../../engine/products/index.ts';
import { decoderFor } from '../../engine/cluster/disks/decoders.ts';
import type { RestoreReport } from '../../engine/operations/restore/restore.ts';
import { describeRange, planReplay, type Replay } from '../../engine/operations/replay/plan.ts';
import { openSnapshotSource, openSources } from '../../engine/operations/replay/sources.ts';
import type { FetchedBackup } from '../../engine/workflows/repository/fetch.ts';
import { listStoredRevisions } from '../../engine/workflows/repository/history/revisions.ts';
import { ClockDoubtError } from '../../engine/operations/replay/clock-doubt.ts';
import { RewoundError } from '../../engine/workflows/repository/rewound.ts';
import { ShortfallError } from '../../engine/workflows/repository/shortfall.ts';
import { withPartialResult } from '../frame/failure.ts';
import type { Values } from '../flags/common.ts';
import type { Redaction } from '../frame/escape.ts';
import { decodedFields, describeEntry } from '../render/log.ts';
import { paragraphs, table } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';
import {
  readOptions,
  replayOptions,
  type repoRestoreFlags,
  type serverFlags,
  type sourceFlags,
  type targetFlags,
} from './flags.ts';

type ReplayFlagValues = Values<
  typeof repoRestoreFlags & typeof serverFlags & typeof sourceFlags & typeof targetFlags
> & {
  replay?: string[] | undefined;
};

/** Opens the snapshot or the repository and the logs that the flags name. Returns undefined if there is no log. */
export async function planFromFlags(
  file: string | undefined,
  flags: ReplayFlagValues,
  {
    progress,
    overrides,
    findRemote,
  }: { progress: Progress; overrides: readonly string[]; findRemote?: FindRemoteProgram | undefined },
): Promise<(Replay & { readonly knownRevisions: readonly number[]; readonly fetched?: FetchedBackup }) | undefined> {
  const options = {
    ...replayOptions(flags),
    ...readOptions(flags, progress),
    identity: flags.identity,
    timeline: flags.timeline,
    overrides,
    findRemote,
  };
  if (flags.repo === undefined && flags.replay === undefined) {
    if ((flags.until ?? flags.before) === undefined) return undefined;
    throw new UsageError(
      '--until and --before need a log',
      'Name a data directory with --replay, or a repository with --repo',
    );
  }
  const { members, snapshots, findings } = await openSources(flags.replay ?? [], options);
  if (snapshots[0] !== undefined)
    throw new UsageError(
      `--replay ${snapshots[0].report.path} is a snapshot, which has no log`,
      'Name a data directory, or an archive of one',
    );
  const backup =
    flags.repo === undefined
      ? { snapshot: await openSnapshotSource(file ?? '', options), findings: [] }
      : await (await import('./repository.ts')).fetchFrom(flags.repo, { ...options, hasOtherLogs: members.length > 0 });
  const replay = await planReplay({ ...backup, members }, options);
  const knownRevisions = [
    ...members.flatMap(({ reading: { report } }) => [report.state?.revision ?? 0, report.revisionAtEnd ?? 0]),
    ...('origin' in backup ? listStoredRevisions(backup.origin.catalog) : []),
  ];
  const stored =
    'origin' in backup
      ? (await import('../../engine/workflows/repository/fetch.ts')).requireNewest(backup, replay.report.to, options)
      : [];
  return {
    ...replay,
    knownRevisions,
    ...('origin' in backup && { fetched: backup }),
    findings: [...findings, ...stored, ...replay.findings],
  };
}

/** Adds the commands with another target to a refusal that names some. */
export function suggestTargets(error: unknown, given: ToolCommand<'snapshot restore'> | ToolCommand<'kv restore'>) {
  const isNamed = error instanceof ClockDoubtError || error instanceof RewoundError;
  const targets = error instanceof ShortfallError ? [error.flags] : isNamed ? error.targets : [];
  const next = targets.map((target) => ({ ...given, flags: { ...given.flags, before: undefined, ...target } }));
  return next.length === 0 ? error : withPartialResult(error as Error, { data: null, next });
}

export type EdgeRow = Awaited<ReturnType<typeof readEdgeRows>>[number];

/** The entries on both sides of the point where the replay stops. */
export async function readEdgeRows(replay: Replay, redaction: Redaction) {
  const { base, product, report, machine } = replay;
  const store =
    STORES.find(({ snapshots }) => snapshots?.formats[base.snapshot.format] !== undefined)?.name ?? product.name;
  const decode = await decoderFor({ store, software: { name: product.name, version: null }, machine });
  return replay.readEdge().map((entry) => {
    const { index, term, appendedAt = null } = entry;
    const decoded = decode({ ...entry, type: 'entry', file: '', byteOffset: 0, bytes: entry.data.length });
    return { index, term, isKept: index <= report.to, appendedAt, ...decodedFields(decoded, redaction) };
  });
}

export function* replayLines(
  replay: NonNullable<RestoreReport['replay']>,
  edge: readonly EdgeRow[],
  style: Style,
): Lines {
  const { entries, sources, inDoubt, state } = replay;
  const applier = replay.isAppliedBeforehand ? '' : '; the server applies them when it starts';
  yield* paragraphs(style, [
    ['replay', entries === 0 ? 'no entries follow the snapshot' : `${counted(entries, 'entry', 'entries')}${applier}`],
    ['', sources.map((source) => `${describeRange(source)} from ${source.label}`)],
    ['in doubt', inDoubt && `${describeRange(inDoubt)}: kept, although no source shows the commit (see --in-doubt)`],
    [
      'result',
      state && `${state.keys} ${state.keys === 1 ? 'key' : 'keys'} at revision ${state.revision}, hash ${state.hash}`,
    ],
  ]);
  if (edge.length === 0) return;
  yield* table(style, edge, [
    { header: '', cell: ({ isKept }) => (isKept ? style.good('kept') : style.caution('dropped')) },
    { header: 'ENTRY', cell: ({ index }) => index },
    { header: 'TIME', cell: ({ appendedAt }) => appendedAt, when: edge.some(({ appendedAt }) => appendedAt !== null) },
    { header: 'WHAT', cell: (row) => describeEntry(row, style) },
  ]);
}
