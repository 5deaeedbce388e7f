import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/answer.ts';
import { withStream } from '../../cli/live-command.ts';
import { liveFlags } from '../../cli/live-flags.ts';
import { writeError } from '../../cli/output.ts';
import { kvEventLine } from '../../cli/render/cluster.ts';
import { escapeControl } from '../../cli/escape.ts';
import { StreamCommand } from '../../cli/stream-command.ts';
import { jsonValue } from '../../cli/value-words.ts';
import type { KvEvent } from '../../engine/raft/native/kv-query.ts';

type Change = Exclude<KvEvent, { kind: 'lost' }>;

export default class KvWatch extends StreamCommand<null> {
  static override summary = 'Show changes to keys as they happen';
  static override description = `Shows each change once and in order, even when the leader changes or a member goes
away. Ctrl-C ends it with exit 0.

Into a pipe or with --json, a line of JSON for each: {type: put|delete, key, value, encoding, revision}. Exit 4
(compacted) when --from-revision is older than what is kept.`;
  static override examples = [
    '<%= config.bin %> <%= command.id %> --lab ./lab',
    '<%= config.bin %> <%= command.id %> /config/ --prefix --from-revision 812 --count 10 --lab ./lab --json',
  ];
  static override args = {
    key: Args.string({ description: 'Key, or with --prefix the start of keys (default: all keys)' }),
  };
  static override flags = {
    prefix: Flags.boolean({ summary: 'Watch every key that starts with this' }),
    'from-revision': Flags.integer({
      min: 1,
      helpValue: '<n>',
      summary: 'First revision to show (default: from now on)',
    }),
    count: Flags.integer({ min: 1, helpValue: '<n>', summary: 'Stop after this many changes' }),
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<null>> {
    const { args, flags } = await this.parse(KvWatch);
    const prefix = Buffer.from(args.key ?? '', 'utf8');
    const isExact = args.key !== undefined && !flags.prefix;
    const { quiet } = this.globals;
    this.stopAtTimeout();
    return withStream(flags, async ({ cluster }) => {
      const options = {
        prefix,
        fromRevision: flags['from-revision'] ?? null,
        signal: this.stopped,
        onResume: (reason: string) => (quiet ? undefined : writeError(`still watching: ${escapeControl(reason)}\n`)),
      };
      const changes = async function* (): AsyncGenerator<Change> {
        let left = flags.count ?? Number.POSITIVE_INFINITY;
        for await (const event of cluster.kv().watch(options)) {
          if (isExact && Buffer.compare(event.key, prefix) !== 0) continue;
          yield event;
          left -= 1;
          if (left <= 0) return;
        }
      };
      return {
        data: null,
        findings: [],
        next: [],
        screen: () => [],
        live: {
          mode: 'append',
          rows: async function* () {
            for await (const event of changes()) {
              const { value: key, encoding: keyEncoding } = jsonValue(event.key);
              yield {
                type: event.kind,
                key,
                ...(keyEncoding === 'utf8' ? {} : { keyEncoding }),
                ...jsonValue(event.kind === 'put' ? event.value : null),
                revision: event.revision,
              };
            }
          },
          frames: async function* (style) {
            for await (const event of changes()) yield [kvEventLine(event, style)];
          },
        },
      };
    });
  }
}
