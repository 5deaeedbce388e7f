// The part of `kv restore` that reads from a contained copy, and leads to the right moment of the backup.
import { UsageError } from '../../engine/errors.ts';
import type { ObjectAccess } from '../../engine/live/objects.ts';
import { placeholder, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { counted, showTime } from '../../engine/model/measure-words.ts';
import type { Progress } from '../../engine/model/reading.ts';
import { productNamed } from '../../engine/products/index.ts';
import { watchForKill } from '../../engine/system/remove-at-end.ts';
import { type CopyCandidates, findInCopy } from '../../engine/workflows/keys/copy-candidates.ts';
import { checkOrigins, checkProduct, type Target } from '../../engine/workflows/keys/target.ts';
import type { FetchedBackup } from '../../engine/workflows/repository/fetch.ts';
import { nameTimeline } from '../../engine/workflows/repository/history/target.ts';
import { isUsable } from '../../engine/workflows/repository/history/types.ts';
import { readToken } from '../cluster/client-environment.ts';
import type { OpenedCluster } from '../cluster/live-command.ts';
import type { Values } from '../flags/common.ts';
import { keysFrom } from '../flags/encryption.ts';
import { serverOptions } from '../flags/rehearsal.ts';
import type { FoundKeys, restoreKeyFlags } from './put-back-flags.ts';
import { planFromFlags, suggestTargets } from './replay.ts';

type Preview = ToolCommand<'kv restore'>;

export interface CopyRun {
  readonly opened: OpenedCluster;
  readonly target: Target & { readonly objects: ObjectAccess };
  readonly preview: Preview;
  readonly root: string;
  readonly overrides: readonly string[];
  readonly progress: Progress;
}

export async function findFromCopy(flags: Values<typeof restoreKeyFlags>, run: CopyRun): Promise<FoundKeys> {
  const { opened, target, preview, overrides, progress } = run;
  const { repo, source = [], prefix, namespace, job: jobs, scratch, 'copy-token-file': tokenFile } = flags;
  const selection = { prefix, namespace, jobs };
  refuseOtherPart(target.product);
  await target.objects.checkSelection(selection);
  const [binary, second] = flags.binary ?? [];
  if (second !== undefined) throw new UsageError('the copy is started with one program', 'Give --binary once');
  watchForKill();
  const [file = '', ...logs] = repo === undefined ? source : [repo, ...source];
  const replay = await planFromFlags(file, { ...flags, binary, replay: logs }, { progress, overrides }).catch(
    (error: unknown) => {
      throw suggestTargets(error, preview);
    },
  );
  if (replay !== undefined) checkProduct(replay.product, target);
  const found = await findInCopy(
    {
      ...serverOptions({ ...flags, binary }, run.root),
      ...keysFrom(flags),
      file,
      openReplay: async () => replay,
      hosts: opened.hosts,
      token: () => opened.reached.token ?? null,
      readCopyToken: tokenFile === undefined ? undefined : () => readToken(tokenFile, null),
      selection,
      scratch,
      overrides,
      progress,
    },
    target,
  );
  const { candidates, places, asOf, origin, meant } = found;
  const fetched = replay?.fetched;
  const isNewest = fetched !== undefined && (flags.until ?? flags.before) === undefined;
  const timeline = fetched && nameTimeline(fetched.origin.catalog, fetched.origin.backup);
  const lacks = explainLacks(found, fetched, isNewest);
  return {
    rules: { objects: null },
    candidates,
    places,
    asOf,
    findings: [...(replay?.findings ?? []), ...checkOrigins([origin], target), ...found.findings, ...lacks],
    // The newest state moves on, and may hold the delete by the time of `--execute`.
    preview: isNewest ? withFlags(preview, { until: asOf.index, timeline }) : preview,
    earlier:
      meant !== null
        ? [withFlags(preview, { prefix: meant.prefix, namespace: meant.namespace, job: meant.jobs && [...meant.jobs] })]
        : fetched === undefined || lacks.length === 0
          ? []
          : suggestEarlier(found, fetched, preview),
  };
}

/** The product's own client would mean another secret by the same path. */
function refuseOtherPart(product: string): void {
  const { missingOnOwnServers: name, fork } = productNamed(product).client.variables;
  const names = name === undefined ? [] : [name, ...(fork ? [name.replace(fork.replaces, fork.prefix)] : [])];
  const set = names.find((each) => process.env[each]);
  if (set !== undefined)
    throw new UsageError(
      `${set} is set, and kv restore works only in the root namespace`,
      'Unset it, or read the secret with snapshot rehearse --shell',
    );
}

function explainLacks(found: CopyCandidates, fetched: FetchedBackup | undefined, isNewest: boolean): Finding[] {
  const { candidates, deleted, meant } = found;
  if (meant !== null)
    return [
      finding('no-keys', 'error', 'nothing has that name in this state', {
        fix: 'The next command has a spelling that matches',
      }),
    ];
  const since = fetched?.origin.catalog.timelines.flatMap(({ ranges }) => ranges.map(({ from }) => from.atMs)) ?? [];
  const fix =
    fetched === undefined
      ? 'Name a snapshot from before the loss, or a repository with --repo and --before'
      : `Give a time before the loss, such as --before '90min ago'. The backups begin at ${showTime(Math.min(...since), 'up')}`;
  const state = isNewest ? 'the newest state of the backup' : 'this state';
  const when = findDeletion(found);
  const time = when === null ? '' : `${deleted.length > 1 ? ', the last' : ''} at ${showTime(when)}`;
  const marks = `${counted(deleted.length, 'selected secret was', 'selected secrets were')} deleted or destroyed before ${state}${time}`;
  if (candidates.length === 0)
    return [
      finding('no-keys', 'error', deleted.length > 0 ? marks : `${state} holds nothing that is selected`, { fix }),
    ];
  if (deleted.length > 0) return [finding('deleted-in-backup', 'warn', marks, { fix })];
  const newest = 'the newest state of the backup may already lack what was deleted, or hold what was overwritten';
  return isNewest ? [finding('newest-state', 'warn', newest, { fix })] : [];
}

/** The time of the last deletion that has left a mark. */
function findDeletion({ deleted }: CopyCandidates): number | null {
  const last = deleted.reduce((latest, { at }) => Math.max(latest, Date.parse(at ?? '') || 0), 0);
  return last > 0 ? last : null;
}

/** The moment before the deletion if the log reaches it, or else the last snapshot before this state, and any time. */
function suggestEarlier(found: CopyCandidates, { origin }: FetchedBackup, preview: Preview): Preview[] {
  const at = (before: string | ReturnType<typeof placeholder>) => withFlags(preview, { until: undefined, before });
  const deletedMs = findDeletion(found);
  const backups = origin.catalog.backups.filter((each) => isUsable(each) && each.timeline === origin.backup.timeline);
  if (deletedMs !== null && backups.some(({ fromMs, lastMs }) => fromMs < deletedMs && deletedMs <= lastMs))
    return [at(new Date(deletedMs).toISOString())];
  const indexes = backups
    .filter(({ record, fromMs }) => record.index < (found.asOf.index ?? 0) && fromMs < (deletedMs ?? Infinity))
    .map(({ record }) => record.index);
  const timeline = nameTimeline(origin.catalog, origin.backup);
  const snapshot = withFlags(preview, { before: undefined, until: Math.max(...indexes), timeline });
  return [...(indexes.length === 0 ? [] : [snapshot]), at(placeholder('time'))];
}
