// The thread of a command that only reads. The build makes one script of it, with V8's code cache beside it: modules
// that are found, read and compiled one by one took longer than reading a small member.
import fs from 'node:fs';
import { fileURLToPath } from 'node:url';
import { workerData } from 'node:worker_threads';
import { type BundledPackage, loadBundledCommands, main } from '../cli/main.ts';
import { shareStage } from '../cli/frame/output.ts';
import type { ReadingId, ThreadData } from '../cli/supervise.ts';

const COMMANDS: Record<ReadingId, () => ReturnType<BundledPackage['load']>> = {
  'inspect:member': () => import('../commands/inspect/member.ts'),
  'inspect:log': () => import('../commands/inspect/log.ts'),
  'inspect:membership': () => import('../commands/inspect/membership.ts'),
  'inspect:timeline': () => import('../commands/inspect/timeline.ts'),
  'inspect:fsck': () => import('../commands/inspect/fsck.ts'),
  'inspect:evidence': () => import('../commands/inspect/evidence.ts'),
  'inspect:keys': () => import('../commands/inspect/keys.ts'),
  'inspect:history': () => import('../commands/inspect/history.ts'),
  'recover:collect': () => import('../commands/recover/collect.ts'),
  'recover:pick': () => import('../commands/recover/pick.ts'),
  'recover:compare': () => import('../commands/recover/compare.ts'),
  'snapshot:list': () => import('../commands/snapshot/list.ts'),
  'snapshot:inspect': () => import('../commands/snapshot/inspect.ts'),
  'snapshot:verify': () => import('../commands/snapshot/verify.ts'),
};

async function start({ words, root, stage }: ThreadData): Promise<void> {
  shareStage(stage);
  const read = <T>(name: string): T => JSON.parse(fs.readFileSync(new URL(name, root), 'utf8')) as T;
  const files = {
    pjson: read<BundledPackage['pjson']>('package.json'),
    manifest: read<BundledPackage['manifest']>('oclif.manifest.json'),
  };
  const load = (id: string): ReturnType<BundledPackage['load']> => COMMANDS[id as ReadingId]();
  await main(words, new URL(root), await loadBundledCommands({ root: fileURLToPath(root), ...files, load }));
}

void start(workerData as ThreadData);
