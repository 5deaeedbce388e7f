import { Flags } from '@oclif/core';
import { keyRepoFlags, readOptions, selectionFlags, sourceArg, sourceFlags } from '../../cli/data/flags.ts';
import { historyLines, type HistoryRow, keyText, redactObject } from '../../cli/data/key-screens.ts';
import { openFromFlags } from '../../cli/data/key-sources.ts';
import { countFlag, givenFlags, profileFlag } from '../../cli/flags/common.ts';
import { jsonValue } from '../../cli/flags/kv.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { findingLines, head } from '../../cli/render/screen.ts';
import { UsageError } from '../../engine/errors.ts';
import { command, placeholder } from '../../engine/model/command.ts';
import { counted } from '../../engine/model/measure-words.ts';
import { findTimes } from '../../engine/workflows/keys/change-times.ts';
import { HistoryReader } from '../../engine/workflows/keys/history.ts';
import { selectKeys } from '../../engine/workflows/keys/key-sources.ts';

interface HistoryData {
  product: string;
  changes: Iterable<HistoryRow>;
}

export default class InspectHistory extends BaseCommand<HistoryData> {
  static override summary = 'Show what happened to a key or a prefix';
  static override description = `Lists the writes and deletions that it finds in snapshots and data directories of one
cluster of etcd, Consul or the embedded engine. Each change is shown with its log index, its time or time range, its
user, and where it was found. --repo also searches a backup repository, from the oldest snapshot of the timeline
onwards.

A log also holds requests that failed. They are marked as having no effect, or as possibly failed if the sources do not
show their result. Values are hidden unless you add --redact none.`;
  static override examples = [
    'etcd-1:/var/lib/etcd --prefix /config/',
    'backup.db etcd-1.tgz --namespace shop --tail 50',
    '--repo s3://backups/etcd --identity key.txt --prefix /config/',
  ];
  static override commonFlags = ['key', 'prefix', 'namespace', 'tail', 'repo', 'identity'];
  static override strict = false;
  static override args = { source: sourceArg };
  static override flags = {
    ...selectionFlags,
    key: Flags.string({ helpValue: '<key>', exclusive: ['prefix'], summary: 'Only this key' }),
    tail: countFlag(1, 'Show only the last n changes'),
    ...keyRepoFlags,
    ...sourceFlags,
    profile: profileFlag,
  };

  protected async execute(): Promise<Answer<HistoryData>> {
    const { argv, flags } = await this.parse(InspectHistory);
    const { redact } = this.globals;
    if ((flags.prefix ?? flags.key ?? flags.namespace) === undefined)
      throw new UsageError('no keys are selected', 'Add --prefix, --key or --namespace');
    const sources = await openFromFlags(
      {
        words: argv as string[],
        flags,
        scope: 'timeline',
        reword: (words, repository) =>
          command('inspect history', words, { ...givenFlags(InspectHistory.flags, flags), ...repository }),
      },
      readOptions(flags, this.progress),
    );
    const history = (await HistoryReader.open(sources, selectKeys(flags, sources), { tail: flags.tail })).combine();
    const shown = history.changes.slice(-(flags.tail ?? Infinity));
    const times = findTimes(
      sources,
      shown.map(({ position }) => position),
    );
    function* rows(): Generator<HistoryRow> {
      for (const { key, index, position, revision, content, user, outcome, source, end } of shown) {
        const value = content?.value?.read();
        const { after = null, before = null } = times.get(position) ?? {};
        yield {
          index,
          revision,
          time: { after: index === null ? null : after, before },
          op: content !== null ? 'put' : end === undefined ? 'delete' : 'delete-range',
          key: keyText(key, redact),
          bytes: value?.length ?? null,
          lease: content?.lease ?? null,
          user,
          outcome,
          source,
          object: redactObject((value && sources.rules.objects?.describe(key, value)) ?? null, redact),
          ...(value && redact === 'none' && jsonValue(value)),
        };
      }
    }
    const findings = [...sources.findings, ...history.findings];
    const given = givenFlags(
      { ...selectionFlags, ...keyRepoFlags, ...sourceFlags },
      { ...flags, prefix: flags.prefix ?? flags.key },
    );
    const hasDeletes = shown.some(({ content, outcome }) => content === null && outcome !== 'no-effect');
    return {
      data: { product: sources.product.name, changes: { [Symbol.iterator]: rows } },
      findings,
      rows,
      next: hasDeletes
        ? [command('kv restore', [], { ...given, source: argv as string[], endpoint: placeholder('host:port') })]
        : [],
      *screen(style) {
        yield* head(
          style,
          'HISTORY',
          counted(history.changes.length + history.omitted, 'change'),
          sources.product.name,
        );
        if (shown.length > 0)
          yield* historyLines(
            rows(),
            shown.some(({ user }) => user !== null),
            style,
          );
        yield* findingLines(findings, style);
      },
    };
  }
}
