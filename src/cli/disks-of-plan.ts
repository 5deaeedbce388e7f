import fs from 'node:fs';
import path from 'node:path';
import type { FurtherDisks } from '../engine/model/apply-report.ts';
import type { RecoveryPlan } from '../engine/model/plan.ts';
import { findWorkArea } from '../engine/workflows/recover/apply/work-area.ts';
import { plansPerMember } from '../engine/workflows/recover/plan/copies.ts';
import type { OpenedPlan } from './case-command.ts';
import type { Style } from './render/style.ts';
import { paragraphs } from './render/screen.ts';
import { commandText, placeholder } from '../engine/model/command.ts';

/** The disks that one run changes or shows. */
export interface DisksOfPlan {
  /** One plan for each disk on this host; never empty. */
  here: RecoveryPlan[];
  elsewhere: NonNullable<FurtherDisks<unknown>['elsewhere']>;
}

/**
 * All disks of a plan on this host, and the commands for the others.
 * @param isOne Whether the command line names a single disk, by its place or that of its result.
 */
export function disksOf(
  { plan, file }: Pick<OpenedPlan, 'plan' | 'file'>,
  verb: 'apply' | 'status' | 'undo',
  isOne: boolean,
): DisksOfPlan {
  const all = plansPerMember(plan);
  const here = all.filter(isHere);
  if (isOne || all.length === 1 || here.length === 0) return { here: [plan], elsewhere: [] };
  const elsewhere = all.filter((plan) => !here.includes(plan));
  return {
    here,
    elsewhere: elsewhere.map(({ source, dataDir }) => {
      const data = dataDir ?? placeholder('its data directory');
      return { label: source, command: commandText(`recover ${verb}`, [path.basename(file)], { data }) };
    }),
  };
}

/** A run that was cut off may have moved the directory away; its journal is still there. */
function isHere({ dataDir }: RecoveryPlan): boolean {
  return dataDir !== null && [dataDir, findWorkArea(dataDir).journal].some((text) => fs.existsSync(text));
}

/** One answer for all of them: that of the first disk, with the others in `further`. */
export function answerFor<T extends object>(reports: readonly T[], elsewhere: DisksOfPlan['elsewhere']): T {
  const [first, ...further] = reports;
  if (first === undefined) throw new Error('a plan without a disk');
  return {
    ...first,
    ...(further.length === 0 ? {} : { further }),
    ...(elsewhere.length === 0 ? {} : { elsewhere }),
  };
}

/** The commands to run on other hosts. */
export function* elsewhereLines(elsewhere: DisksOfPlan['elsewhere'], style: Style): Generator<string> {
  for (const { label, command } of elsewhere)
    yield* paragraphs(style, [['elsewhere', `${label}, on its host: ${command}`]]);
}
