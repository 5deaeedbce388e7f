import { Flags } from '@oclif/core';
import {
  beforeFlag,
  binariesFlag,
  keyRepoFlags,
  readOptions,
  selectionFlags,
  sourceArg,
  sourceFlags,
} from '../../cli/data/flags.ts';
import { type KeysData, keysLines, type KeysRow, keyText, redactObject } from '../../cli/data/key-screens.ts';
import { openFromFlags } from '../../cli/data/key-sources.ts';
import { countFlag, givenFlags, profileFlag, textFlag } from '../../cli/flags/common.ts';
import { untilFlag } from '../../cli/flags/time.ts';
import { jsonValue } from '../../cli/flags/kv.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { escapeBytes } from '../../cli/frame/escape.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { CheckFailedError, UsageError } from '../../engine/errors.ts';
import { command } from '../../engine/model/command.ts';
import { decodeValue } from '../../engine/cluster/disks/decoders.ts';
import { selectKeys } from '../../engine/workflows/keys/key-sources.ts';
import { listKeys } from '../../engine/workflows/keys/listing.ts';
import type { KeyGroup } from '../../engine/workflows/keys/usage.ts';

export default class InspectKeys extends BaseCommand<KeysData> {
  static override summary = 'List the keys in a snapshot, data directory or backup repository';
  static override description = `Works for etcd, Consul and the embedded engine, without a server. After the keys, it
shows what fills the database, counting current values and old revisions separately. Kubernetes objects are grouped by
resource and by namespace.

With --repo, it lists the newest state in a backup repository, or the one that --until or --before selects. If etcd is
installed on this machine, a temporary server confirms the etcd values that were written after the snapshot.

Values are hidden unless you add --redact none. --value prints the exact bytes of one value into a pipe or a file, and
exits 3 if the key does not exist.`;
  static override examples = [
    'backup.db --prefix /config/',
    'etcd-1:/var/lib/etcd --limit 0 # Show only what fills the database',
    '--repo s3://backups/etcd --before 2026-03-14T09:30Z --prefix /config/',
    "backup.db --value /registry/secrets/shop/db --decode 'auger decode'",
  ];
  static override commonFlags = ['prefix', 'namespace', 'value', 'limit', 'repo'];
  static override args = { source: sourceArg };
  static override flags = {
    ...selectionFlags,
    limit: Flags.integer({ min: 0, default: 1000, helpValue: '<n>', summary: 'Number of keys to list' }),
    depth: countFlag(1, 'Group by this many parts of a key after the prefix (default 1)'),
    value: textFlag('<key>', 'Print the value of this key', { exclusive: ['prefix', 'namespace'] }),
    decode: textFlag('<command>', 'Pass the value through this program', { dependsOn: ['value'] }),
    until: untilFlag({
      min: 0,
      dependsOn: ['repo'],
      summary: 'With --repo: use the keys as they were after this entry',
    }),
    before: beforeFlag,
    ...keyRepoFlags,
    binary: binariesFlag,
    profile: profileFlag,
    ...sourceFlags,
  };

  protected async execute(): Promise<Answer<KeysData>> {
    const { args, flags } = await this.parse(InspectKeys);
    const { redact } = this.globals;
    const isOneValue = flags.value !== undefined;
    if (args.source !== undefined && flags.repo !== undefined)
      throw new UsageError('a path and --repo cannot be combined', 'Give one of them');
    const sources = await openFromFlags(
      {
        words: args.source === undefined ? [] : [args.source],
        flags,
        scope: 'state',
        reword: (_, repository) =>
          command('inspect keys', [], { ...givenFlags(InspectKeys.flags, flags), ...repository }),
      },
      { ...readOptions(flags, this.progress), skipsContent: true },
    );
    const listing = await listKeys(sources, selectKeys({ ...flags, key: flags.value }, sources), {
      limit: isOneValue ? 1 : flags.limit,
      depth: flags.depth,
      withValues: isOneValue || redact === 'none',
      binary: flags.binary,
      scratch: flags.scratch,
    });
    const { decode } = flags;
    const stored = isOneValue ? listing.keys[0]?.value?.read() : undefined;
    const bytes = decode && stored ? decodeValue(decode, stored) : stored;
    function* rows(): Generator<KeysRow> {
      for (const { key, revision, bytes: size, lease, source, object, value } of listing.keys)
        yield {
          key: keyText(key, redact),
          revision,
          bytes: size,
          lease,
          source,
          object: redactObject(object, redact),
          ...(value && jsonValue(bytes ?? value.read())),
        };
    }
    const { total, prefixes, resources, namespaces } = listing.usage;
    const named = (group: KeyGroup): KeyGroup => ({ ...group, name: keyText(group.name, redact) });
    const data: KeysData = {
      product: sources.product.name,
      index: listing.index,
      ...(sources.target && { asOf: sources.target.asOf }),
      total,
      keys: { [Symbol.iterator]: rows },
      prefixes: prefixes.map(named),
      resources,
      namespaces: namespaces.map(named),
    };
    const findings = [...sources.findings, ...listing.findings];
    const answer = { data, findings, rows };
    if (!isOneValue)
      return {
        ...answer,
        *screen(style) {
          yield* keysLines(data, listing.keys, style);
          yield* findingLines(findings, style);
        },
      };
    if (bytes === undefined)
      throw new CheckFailedError(`${args.source ?? flags.repo} has no key ${flags.value}`, 'It may have been deleted', {
        next: [
          command('inspect history', [args.source], {
            ...givenFlags({ ...keyRepoFlags, ...sourceFlags }, flags),
            key: flags.value,
          }),
        ],
      });
    const lines = decode === undefined ? [escapeBytes(bytes)] : bytes.toString('utf8').trimEnd().split('\n');
    return { ...answer, bytes, screen: (style) => [...lines, ...findingLines(findings, style)] };
  }
}
