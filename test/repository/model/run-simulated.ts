import { execFile } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { bundleWithEdits } from '../../helpers/planted-bugs.ts';
import type { Edit } from '../../sim/bugs/planted-bug.ts';
import type { Campaign, CampaignKind } from './campaign.ts';

/** Runs the sequences in a process of their own, and stops at the first one that fails. */
export async function runSimulated(
  first: number,
  last: number,
  edits: readonly Edit[] = [],
  kind: CampaignKind = 'sequences',
): Promise<Campaign> {
  using bundle = await bundleWithEdits(['test/repository/model/campaign.ts'], edits);
  const script = `const { runCampaign } = await import(${JSON.stringify(pathToFileURL(bundle.file).href)});
    console.log(JSON.stringify(await runCampaign(${first}, ${last}, 1, '${kind}')));`;
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script]);
  process.stderr.write(stderr);
  return JSON.parse(stdout) as Campaign;
}
