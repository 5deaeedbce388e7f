import { Flags, type Interfaces } from '@oclif/core';
import { liveFlags, type OpenedCluster, withCluster } from '../../cli/cluster/live-command.ts';
import {
  beforeFlag,
  binariesFlag,
  keyRepoFlags,
  readOptions,
  selectionFlags,
  sourceFlags,
} from '../../cli/data/flags.ts';
import { keyText } from '../../cli/data/key-screens.ts';
import { type KeySourceRequest, openFromFlags } from '../../cli/data/key-sources.ts';
import { countChanges, type PutBackData, putBackLines } from '../../cli/data/put-back-screen.ts';
import { countFlag, givenFlags, REPEATABLE, textFlag } from '../../cli/flags/common.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../../cli/frame/change-command.ts';
import { withPartialResult } from '../../cli/frame/failure.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { EXIT, InspectorError, PartialError, RefusedError, UsageError } from '../../engine/errors.ts';
import { command, type Command, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { counted } from '../../engine/model/measure-words.ts';
import { refuseDoubt } from '../../engine/operations/replay/proof.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { findCandidates } from '../../engine/workflows/keys/candidates.ts';
import { PutBackJournal } from '../../engine/workflows/keys/journal.ts';
import { type KeySources, selectKeys } from '../../engine/workflows/keys/key-sources.ts';
import {
  checkTarget,
  markGone,
  openTarget,
  planPutBack,
  putBack,
  type Target,
  undoPutBack,
} from '../../engine/workflows/keys/put-back.ts';

type RestoreFlags = Interfaces.InferredFlags<typeof KvRestore.flags>;

export default class KvRestore extends ChangeCommand<PutBackData> {
  static override summary = 'Put deleted keys back into a running cluster';
  static override description = `Finds the last value of each key in snapshots, data directories or a backup repository,
and creates the keys that are missing from the cluster. Works for etcd, Consul and the embedded engine. Without
--execute, it only previews the change.

Keys that exist with another value, and keys with a lease, are listed and skipped. A key that somebody writes at the
same time is never overwritten. Kubernetes objects come back as they were before their deletion began, owners first.

Every write is recorded in a journal. To revert the writes, pass that file to --undo. Keys of another cluster need
--confirm. Exits 3 if the sources hold none of the selected keys, and 8 if a key is deleted again before the command ends.`;
  static override examples = [
    '--prefix /config/ --source backup.db --host etcd-1',
    '--namespace shop --source backup.db cp-1:/var/lib/etcd --host cp-1 --execute',
    '--prefix /config/ --repo s3://backups/etcd --before 2026-03-14T09:30Z --host etcd-1',
    '--undo kv-restore-20260314T093000.ndjson --host etcd-1 --execute',
  ];
  static override commonFlags = ['prefix', 'namespace', 'source', 'repo', 'host', 'statefulset', 'execute'];
  static override flags = {
    ...selectionFlags,
    source: Flags.string({
      multiple: true,
      helpValue: '<place>',
      summary: 'Snapshots, data directories or archives to read the keys from',
      description: 'Give one or more paths, separated by spaces; each may be [user@]host:path',
    }),
    until: countFlag(
      1,
      'Put back the keys that existed after this entry, with the values that they had then',
      '<index>',
    ),
    before: beforeFlag,
    overwrite: Flags.boolean({ summary: 'Also replace keys that exist with another value; needs --confirm' }),
    include: Flags.string({
      ...REPEATABLE,
      options: ['deleted-earlier', 'unproven', 'leased'],
      summary:
        'Also restore keys that were deleted before their folder, whose write may have failed, or that had a lease',
    }),
    journal: textFlag('<file>', 'Where to record the writes (default: ./kv-restore-<time>.ndjson)'),
    undo: textFlag('<file>', 'Revert the writes that this journal records', {
      exclusive: ['source', 'repo', 'prefix', 'namespace', 'until', 'before', 'journal'],
    }),
    ...keyRepoFlags,
    binary: binariesFlag,
    ...sourceFlags,
    ...changeFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<PutBackData>> {
    const { flags } = await this.parse(KvRestore);
    const overrides = [...this.checkOverrides(OVERRIDES['kv restore'])];
    if (
      flags.undo === undefined &&
      ((flags.source ?? flags.repo) === undefined || (flags.prefix ?? flags.namespace) === undefined)
    )
      throw new UsageError(
        'the keys and their source are required',
        'Add --prefix or --namespace, and --source <snapshot or data directory> or --repo <repository>',
      );
    return withCluster(flags, async (opened) => {
      const target = await openTarget(opened.cluster, this.progress);
      const given = givenFlags(KvRestore.flags, { ...flags, execute: false, confirm: undefined });
      const preview = command('kv restore', [], { ...given, override: overrides });
      return flags.undo === undefined
        ? this.restore(flags, opened, target, preview)
        : this.undo(flags.undo, flags, target, preview);
    });
  }

  private async restore(
    flags: RestoreFlags,
    opened: OpenedCluster,
    target: Target,
    preview: ToolCommand<'kv restore'>,
  ) {
    const found = await this.findKeys(flags, target, preview);
    const plan = await planPutBack(found.sources, found.candidates, target, {
      overwrite: flags.overwrite,
      include: flags.include ?? [],
      overrides: this.globals.override,
    }).catch((error: unknown) => {
      throw error instanceof RefusedError && error.rule === 'namespace-terminating'
        ? withPartialResult(error, { data: null, next: [preview] })
        : error;
    });
    const findings = [...found.findings, ...plan.findings];
    const report = (state: PutBackData['state'], journal: string | null = null): PutBackData => ({
      state,
      clusterId: target.clusterId,
      journal,
      ...(found.asOf && { asOf: found.asOf }),
      keys: plan.keys.map(({ action, candidate: { change, isRecreated } }) => {
        const { key, source, index, revision } = change;
        return {
          key: keyText(key, this.globals.redact),
          action,
          source,
          index,
          revision,
          ...(action === 'present' && isRecreated && { isRecreated }),
        };
      }),
    });
    const clusterId = target.clusterId ?? target.product;
    const reasons = [
      ...(flags.overwrite ? ['keys that exist are overwritten'] : []),
      ...findings.flatMap(({ rule, message }) => (rule === 'other-cluster' ? [message] : [])),
      ...this.globals.override.map((rule) => `the rule ${rule} is overridden`),
    ];
    const severe = reasons.length === 0 ? null : reasons.join('; ');
    const again = withFlags(preview, executeFlags(clusterId, severe !== null));
    const planned = answer(report('preview'), findings, [again]);
    if (countChanges(planned.data) === 0) return answer(report('unchanged'), findings, []);
    this.clearProgress();
    const request = { ...flags, clusterId, isLab: opened.isLab, severe, preview: planned.screen };
    if ((await consentTo(request)) === 'preview') return planned;

    const file = flags.journal ?? `kv-restore-${new Date().toISOString().replaceAll(/[-:.]/g, '')}.ndjson`;
    const journal = new PutBackJournal(file, target);
    const resume = withFlags(again, { journal: file });
    this.changing(resume);
    await putBack(plan.keys, target, journal)
      .then(() => markGone(plan.keys, target, found.sources.rules))
      .catch((error: unknown) => {
        if (journal.isEmpty || !(error instanceof InspectorError)) throw error;
        throw new PartialError(`not all keys were put back: ${error.message}`, error.hint, {
          cause: error,
          next: [resume],
        });
      });
    const undo = command('kv restore', [], { undo: file, ...opened.connection });
    const gone = plan.keys.filter(({ action }) => action === 'gone');
    if (gone.length > 0) {
      const fix = gone.some(({ candidate }) => candidate.object != null)
        ? 'Kubernetes deletes objects whose owners are gone, and surplus pods. Select the owners too, or stop kube-controller-manager on every host, and run this again'
        : 'Stop the client that deletes them, and run this again';
      const lost = finding('keys-gone-again', 'warn', `${counted(gone.length, 'key')} did not stay`, { fix });
      return { ...answer(report('incomplete', file), [...findings, lost], [resume], undo), exits: [EXIT.partial] };
    }
    // Operators run whatever follows "Next", so the screen shows the undo under its own name.
    return { ...answer(report('restored', file), findings, [undo], undo), nextSteps: [] };
  }

  private async findKeys(flags: RestoreFlags, target: Target, preview: ToolCommand<'kv restore'>) {
    const { source: words = [], prefix, namespace, until, before } = flags;
    const reword: KeySourceRequest['reword'] = (source, repository) => withFlags(preview, { source, ...repository });
    const search = async (scope: KeySourceRequest['scope'], given: RestoreFlags) => {
      const sources = await openFromFlags({ words, flags: given, scope, reword }, readOptions(flags, this.progress));
      const warnings = [...sources.findings, ...checkTarget(sources, target)];
      this.refuseUnproven(sources, preview);
      const { candidates, findings } = await findCandidates(sources, selectKeys({ prefix, namespace }, sources), given);
      return { sources, candidates, findings: [...warnings, ...findings], asOf: sources.target?.asOf };
    };
    const found = await search((until ?? before) === undefined ? 'timeline' : 'state', flags);
    const { target: state, repository } = found.sources;
    if (state === null || !found.candidates.some(({ object }) => object?.deletedAt != null)) return found;
    // The deletion of an object began before the snapshot that leads to the target, so its last good version is older.
    const earlier = await search('timeline', { ...flags, until: state.until, timeline: repository?.timeline });
    const ofTarget = found.sources.findings.filter(({ rule }) => !earlier.findings.some((each) => each.rule === rule));
    return { ...earlier, findings: [...ofTarget, ...earlier.findings], asOf: state.asOf };
  }

  /** @throws {RefusedError} `history-unproven`. */
  private refuseUnproven({ findings, snapshots, repository }: KeySources, preview: ToolCommand<'kv restore'>): void {
    const { override } = this.globals;
    const refusal = refuseDoubt(findings, override);
    if (refusal === null) return;
    const files = snapshots.filter((each) => each !== repository?.snapshot).map(({ report }) => report.path);
    const alone = withFlags(preview, { source: repository === null ? files : undefined });
    throw withPartialResult(refusal, {
      data: null,
      next: [alone, withFlags(preview, { override: [...override, refusal.rule] })],
    });
  }

  private async undo(file: string, { execute }: RestoreFlags, target: Target, preview: ToolCommand<'kv restore'>) {
    const again = withFlags(preview, { execute: true });
    if (execute) this.changing(again);
    const results = await undoPutBack(new PutBackJournal(file, target), target, execute);
    const keys = results.map(({ key, action }) => ({ key: keyText(key, this.globals.redact), action }));
    const state = countChanges({ keys }) === 0 ? 'unchanged' : execute ? 'undone' : 'preview';
    return answer({ state, clusterId: target.clusterId, journal: file, keys }, [], state === 'preview' ? [again] : []);
  }
}

function answer(data: PutBackData, findings: readonly Finding[], next: readonly Command[], undo?: Command) {
  const screen: Answer<PutBackData>['screen'] = (style) => [
    ...putBackLines(data, style, undo),
    ...findingLines(findings, style),
  ];
  return { data, findings, next, screen };
}
