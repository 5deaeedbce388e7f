import fs from 'node:fs';
import path from 'node:path';
import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/answer.ts';
import { BaseCommand } from '../../cli/base-command.ts';
import { drillComparisonScreen } from '../../cli/render/drill.ts';
import { compareDrills, type DrillComparison } from '../../engine/workflows/drill/compare.ts';
import { HISTORY_DIRECTORY } from '../../engine/workflows/drill/history.ts';
import { finding } from '../../engine/model/finding.ts';

export default class DrillCompare extends BaseCommand<DrillComparison> {
  static override summary = 'Compare two runs of a drill';
  static override description = `Shows the measurements, phases and checks of both runs side by side, and warns about
anything that is more than 50% worse. Runs of different drills are shown without warnings.`;
  static override examples = [
    '<%= config.bin %> drill compare 2025-12-16-a3f0 2026-03-14-7f21',
    '<%= config.bin %> drill compare results-old results-new --json',
  ];
  static override args = {
    a: Args.string({
      required: true,
      description: 'Earlier run: an id, a record, or the directory that drill run --output wrote',
    }),
    b: Args.string({ required: true, description: 'Later run' }),
  };
  static override flags = {
    history: Flags.string({
      helpValue: '<dir>',
      default: `./${HISTORY_DIRECTORY}`,
      summary: 'Directory of past runs',
    }),
  };

  protected async execute(): Promise<Answer<DrillComparison>> {
    const { args, flags } = await this.parse(DrillCompare);
    const { readRecord } = await import('../../engine/workflows/drill/record-file.ts');
    const [a, b] = [args.a, args.b].map((word) => readRecord(fileOf(word, flags.history)));
    if (a === undefined || b === undefined) throw new Error('two records were named');
    const compared = compareDrills(a, b);
    const worse = [...compared.measures, ...compared.phases].filter((measure) => measure.isWorse);
    return {
      data: compared,
      findings: worse.map((measure) =>
        finding('drill-worse', 'warn', `${measure.measure}: ${measure.a} -> ${measure.b}`),
      ),
      next: [],
      screen: (style) => drillComparisonScreen(compared, style),
    };
  }
}

function fileOf(word: string, history: string): string {
  if (/^\d{4}-\d{2}-\d{2}-[0-9a-f]+$/.test(word)) return path.join(history, `${word}.json`);
  return fs.statSync(word, { throwIfNoEntry: false })?.isDirectory() === true ? path.join(word, 'record.json') : word;
}
