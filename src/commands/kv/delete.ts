import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { KV_TIMEOUT_MS, keyArg, keyBytes } from '../../cli/flags/kv.ts';
import { withCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { kvWrittenLine } from '../../cli/render/cluster.ts';

interface KvDeleteReport {
  key: string;
  /** Whether there was anything to delete. */
  deleted: boolean;
  revision: number;
}

export default class KvDelete extends BaseCommand<KvDeleteReport> {
  static override summary = 'Delete a key';
  static override description = `Deletes the key immediately (no --execute is needed). Deleting a missing key is not an
error: the command exits 0, and the JSON has "deleted": false.`;
  static override examples = ['/config/mode --host etcd-1', 'config/mode --endpoint consul-1:8500'];
  static override commonFlags = ['host', 'statefulset', 'endpoint'];
  static override args = { key: keyArg };
  static override flags = { ...liveFlags };

  protected async execute(): Promise<Answer<KvDeleteReport>> {
    const { args, flags } = await this.parse(KvDelete);
    const key = keyBytes(args.key);
    return withCluster(flags, async ({ cluster }) => {
      const { revision, existed } = await cluster
        .kv()
        .delete(key, { timeoutMs: this.globals.timeout ?? KV_TIMEOUT_MS });
      return {
        data: { key: args.key, deleted: existed, revision },
        screen: (style) => [kvWrittenLine('delete', key, revision, existed ? '' : 'there was no such key', style)],
      };
    });
  }
}
