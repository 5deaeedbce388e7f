import fs from 'node:fs';
import type { Slices } from './campaign-workers.ts';
import type { CampaignReport } from './campaign.ts';

type Line = CampaignReport & { readonly from: number; readonly commit: string };

/** A JSON line for each slice, with the commit it ran on. Slices with a violation are run again. */
export function slicesIn(file: string, commit: string): Slices {
  const lines = (fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '').split('\n').slice(0, -1);
  const clean = lines.map((line) => JSON.parse(line) as Line).filter(({ failures }) => failures.length === 0);
  return {
    find: (from, seeds) => clean.find((line) => line.from === from && line.seeds === seeds),
    keep: (from, report) => fs.appendFileSync(file, `${JSON.stringify({ from, commit, ...report })}\n`),
  };
}
