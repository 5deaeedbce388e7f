import { Flags, type Interfaces } from '@oclif/core';
import { liveFlags, type OpenedCluster, withCluster } from '../../cli/cluster/live-command.ts';
import { readOptions } from '../../cli/data/flags.ts';
import { keyText } from '../../cli/data/key-screens.ts';
import { type KeySourceRequest, openFromFlags } from '../../cli/data/key-sources.ts';
import { type FoundKeys, restoreKeyFlags } from '../../cli/data/put-back-flags.ts';
import { countChanges, type PutBackData, putBackLines } from '../../cli/data/put-back-screen.ts';
import { givenFlags, REPEATABLE, textFlag } from '../../cli/flags/common.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../../cli/frame/change-command.ts';
import { withPartialResult } from '../../cli/frame/failure.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { EXIT, InspectorError, PartialError, RefusedError, UsageError } from '../../engine/errors.ts';
import { command, type Command, placeholder, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { counted } from '../../engine/model/measure-words.ts';
import { refuseDoubt } from '../../engine/operations/replay/proof.ts';
import { productNamed } from '../../engine/products/index.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { findCandidates } from '../../engine/workflows/keys/candidates.ts';
import { PutBackJournal } from '../../engine/workflows/keys/journal.ts';
import { type KeySources, NeedsServerError, selectKeys } from '../../engine/workflows/keys/key-sources.ts';
import { markGone, planPutBack, putBack } from '../../engine/workflows/keys/put-back.ts';
import {
  checkOrigins,
  checkProduct,
  listOrigins,
  openTarget,
  type Target,
} from '../../engine/workflows/keys/target.ts';
import { undoPutBack } from '../../engine/workflows/keys/undo.ts';
import { encryptTo } from '../../engine/workflows/repository/encryption.ts';

type Preview = ToolCommand<'kv restore'>;
type RestoreFlags = Interfaces.InferredFlags<typeof KvRestore.flags>;

export default class KvRestore extends ChangeCommand<PutBackData> {
  static override summary = 'Put deleted keys, secrets or jobs back into a running cluster';
  static override description = `Finds the last value of each key in snapshots, data directories or a backup repository,
and creates the keys that are missing from the cluster. Without --execute, it only previews the change.

The KV secrets of Vault, and the variables and jobs of Nomad, are read from a server on a copy of the backup, which can
reach nothing. Choose the moment with --before. Their values reach no screen and no plain file, so --overwrite needs
--recipient unless Vault keeps the replaced version.

Keys that exist with another value, and keys with a lease, are listed and skipped. A key that somebody writes at the
same time is never overwritten, except in KV version 1, which has no check-and-set. Kubernetes objects come back as they
were before their deletion began, owners first.

Every write is recorded in a journal. To revert the writes, pass that file to --undo. Keys of another cluster need
--confirm. Exits 3 if the sources hold none of the selected keys or a mount is missing, and 8 if a key is deleted again
before the command ends.`;
  static override examples = [
    '--prefix /config/ --source backup.db --host etcd-1',
    "--prefix secret/shop/db --repo s3://backups/vault --before '90min ago' --host vault-1 --unseal-command ./unseal.sh",
    '--job web --repo s3://backups/nomad --before 2026-03-14T09:30Z --host nomad-1',
    '--namespace shop --source backup.db cp-1:/var/lib/etcd --host cp-1 --execute',
    '--undo kv-restore-20260314T093000.ndjson --host etcd-1 --execute',
  ];
  static override commonFlags = ['prefix', 'job', 'source', 'repo', 'before', 'host', 'execute'];
  static override flags = {
    ...restoreKeyFlags,
    overwrite: Flags.boolean({ summary: 'Also replace keys that exist with another value; needs --confirm' }),
    include: Flags.string({
      ...REPEATABLE,
      delimiter: ',',
      options: ['deleted-earlier', 'unproven', 'leased'],
      summary:
        'Also restore keys that were deleted before their folder, whose write may have failed, or that had a lease',
    }),
    journal: textFlag('<file>', 'Where to record the writes (default: ./kv-restore-<time>.ndjson)'),
    undo: textFlag('<file>', 'Revert the writes that this journal records', {
      exclusive: ['source', 'repo', 'prefix', 'namespace', 'job', 'until', 'before', 'journal'],
    }),
    ...changeFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<PutBackData>> {
    const { flags } = await this.parse(KvRestore);
    const overrides = [...this.checkOverrides(OVERRIDES['kv restore'])];
    if (
      flags.undo === undefined &&
      ((flags.source ?? flags.repo) === undefined || (flags.prefix ?? flags.namespace ?? flags.job) === undefined)
    )
      throw new UsageError(
        'the keys and their source are required',
        'Add --prefix, --namespace or --job, and --source <snapshot or data directory> or --repo <repository>',
      );
    await encryptTo(flags.recipient ?? []);
    return withCluster(flags, async (opened) => {
      const target = await openTarget(opened.cluster, this.progress);
      refuseCopyFlags(this.fromProfile.has('recipient') ? { ...flags, recipient: undefined } : flags, target);
      const given = givenFlags(KvRestore.flags, { ...flags, execute: false, confirm: undefined });
      const preview = command('kv restore', [], { ...given, override: overrides });
      return flags.undo === undefined
        ? this.restore(flags, opened, target, preview)
        : this.undo(openJournal(flags.undo, flags, opened, target), flags, target, preview);
    });
  }

  private async restore(flags: RestoreFlags, opened: OpenedCluster, target: Target, given: Preview) {
    const found = await this.findKeys(flags, opened, target, given);
    const { preview } = found;
    const plan = await planPutBack(found, target, {
      overwrite: flags.overwrite,
      include: flags.include ?? [],
      overrides: this.globals.override,
      hasRecipient: flags.recipient !== undefined,
    }).catch((error: unknown) => {
      if (!(error instanceof RefusedError)) throw error;
      if (error.rule === 'no-recipient')
        throw withPartialResult(error, {
          data: null,
          next: [withFlags(preview, { recipient: placeholder('age1...') })],
        });
      throw error.rule === 'namespace-terminating' ? withPartialResult(error, { data: null, next: [preview] }) : error;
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
    if (countChanges(planned.data) === 0) return answer(report('unchanged'), findings, found.earlier);
    this.clearProgress();
    const request = { ...flags, clusterId, isLab: opened.isLab, severe, preview: planned.screen };
    if ((await consentTo(request)) === 'preview') return planned;

    const file = flags.journal ?? `kv-restore-${new Date().toISOString().replaceAll(/[-:.]/g, '')}.ndjson`;
    const journal = openJournal(file, flags, opened, target);
    const resume = withFlags(again, { journal: file });
    this.changing(resume);
    await putBack(plan.keys, target, journal)
      .then(() => markGone(plan.keys, target, found.rules))
      .catch((error: unknown) => {
        if (journal.isEmpty || !(error instanceof InspectorError)) throw error;
        throw new PartialError(`not all keys were put back: ${error.message}`, error.hint, {
          cause: error,
          next: [resume],
        });
      });
    findings.push(...(target.objects?.shortfalls ?? []));
    const identity = journal.hasSealedValues ? (flags.identity ?? placeholder('file')) : undefined;
    const undo = command('kv restore', [], { undo: file, ...opened.connection, identity, 'unseal-command': undefined });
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

  private async findKeys(
    flags: RestoreFlags,
    opened: OpenedCluster,
    target: Target,
    preview: Preview,
  ): Promise<FoundKeys> {
    const { objects } = target;
    if (objects === null) {
      const { sources, ...found } = await this.findStoredKeys(flags, target, preview);
      return { ...found, rules: sources.rules, places: [], preview, earlier: [] };
    }
    const { findFromCopy } = await import('../../cli/data/copy-source.ts');
    const run = { root: this.config.root, overrides: this.globals.override, progress: this.progress };
    return findFromCopy(flags, { ...run, opened, target: { ...target, objects }, preview });
  }

  private async findStoredKeys(flags: RestoreFlags, target: Target, preview: Preview) {
    const { source: words = [], prefix, namespace, until, before } = flags;
    const reword: KeySourceRequest['reword'] = (source, repository) => withFlags(preview, { source, ...repository });
    const search = async (scope: KeySourceRequest['scope'], given: RestoreFlags) => {
      const sources = await openFromFlags(
        { words, flags: given, scope, reword },
        readOptions(flags, this.progress),
      ).catch((error: unknown) => {
        if (error instanceof NeedsServerError) checkProduct(error.product, target);
        throw error;
      });
      checkProduct(sources.product, target);
      const warnings = [...sources.findings, ...checkOrigins(listOrigins(sources), target)];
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
  private refuseUnproven({ findings, snapshots, repository }: KeySources, preview: Preview): void {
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

  private async undo(journal: PutBackJournal, { execute }: RestoreFlags, target: Target, preview: Preview) {
    const again = withFlags(preview, { execute: true });
    if (execute) this.changing(again);
    const { keys: results, findings } = await undoPutBack(journal, target, execute, again);
    const keys = results.map(({ key, action }) => ({ key: keyText(key, this.globals.redact), action }));
    const left = keys.filter(({ action }) => action === 'unverified' || action === 'version-gone').length;
    const fix = "Check them with the product's own client";
    if (left > 0) findings.push(finding('not-undone', 'error', `${counted(left, 'key')} cannot be undone`, { fix }));
    const state = countChanges({ keys }) === 0 ? 'unchanged' : execute ? 'undone' : 'preview';
    const data = { state, clusterId: target.clusterId, journal: journal.file, keys } as const;
    return answer(data, findings, state === 'preview' ? [again] : []);
  }
}

function openJournal(file: string, flags: RestoreFlags, { reached }: OpenedCluster, target: Target): PutBackJournal {
  const keys = { token: reached.token ?? null, recipients: flags.recipient ?? [], identity: flags.identity };
  return new PutBackJournal(file, target, target.objects && keys);
}

/** An operator who gives `--recipient` must not be left with a plain journal. */
function refuseCopyFlags(flags: RestoreFlags, { objects, product }: Target): void {
  const name = (['job', 'recipient'] as const).find((each) => flags[each] !== undefined);
  if (objects === null && name !== undefined)
    throw new UsageError(`--${name} has no effect on a cluster of ${productNamed(product).title}`, 'Leave it out');
}

function answer(data: PutBackData, findings: readonly Finding[], next: readonly Command[], undo?: Command) {
  const screen: Answer<PutBackData>['screen'] = (style) => [
    ...putBackLines(data, style, undo),
    ...findingLines(findings, style),
  ];
  return { data, findings, next, screen };
}
