import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { KV_TIMEOUT_MS, keyArg, keyBytes, literalFlag, valueArg, valueFrom } from '../../cli/flags/kv.ts';
import { withCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { kvWrittenLine } from '../../cli/render/cluster.ts';
import { command } from '../../engine/model/command.ts';

interface KvPutReport {
  key: string;
  revision: number;
  /** Whether the key was there before; null for a user with write but not read permission. */
  existed: boolean | null;
  bytes: number;
}

export default class KvPut extends BaseCommand<KvPutReport> {
  static override summary = 'Write a key';
  static override description = `Writes immediately (no --execute is needed) and returns when a majority has the write
on disk. It prints the revision of the write.

Exit 6 with the error code OUTCOME_UNKNOWN means that the write was sent but no answer came. Read the key to see whether
the write took effect.`;
  static override examples = [
    '/config/mode on --host etcd-1',
    'config/app @app.json --endpoint consul-1:8500',
    'date | raft-inspector kv put now - --lab ./lab',
  ];
  static override commonFlags = ['host', 'statefulset', 'endpoint', 'literal'];
  static override args = { key: keyArg, value: valueArg };
  static override flags = { literal: literalFlag, ...liveFlags };

  protected async execute(): Promise<Answer<KvPutReport>> {
    const { args, flags } = await this.parse(KvPut);
    const key = keyBytes(args.key);
    const value = await valueFrom(args.value, flags.literal ? 'literal' : 'expand');
    return withCluster(flags, async ({ cluster, connection }) => {
      const { revision, existed } = await cluster
        .kv()
        .put(key, value, { timeoutMs: this.globals.timeout ?? KV_TIMEOUT_MS });
      return {
        data: { key: args.key, revision, existed, bytes: value.length },
        next: [{ ...command('kv get', [], connection), data: [args.key] }],
        screen: (style) => [
          kvWrittenLine('put', key, revision, existed === null ? '' : existed ? 'replaced' : 'new key', style),
        ],
      };
    });
  }
}
