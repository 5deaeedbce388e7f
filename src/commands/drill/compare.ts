import { Args } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { historyFlag } from '../../cli/practice/drill-session.ts';
import { drillComparisonScreen } from '../../cli/render/drill.ts';
import { compareDrills, type DrillComparison, locateRecord, readRecord } from '../../engine/workflows/drill/history.ts';
import { finding } from '../../engine/model/finding.ts';

export default class DrillCompare extends BaseCommand<DrillComparison> {
  static override summary = 'Compare two runs of a drill';
  static override description = `Shows the measurements, phases and checks of both runs side by side, and warns about
anything that is more than 50% worse. Runs of different drills are shown without warnings.`;
  static override examples = ['2025-12-16-a3f0 2026-03-14-7f21', 'results-old results-new --json'];
  static override commonFlags = ['history', 'json'];
  static override args = {
    a: Args.string({
      required: true,
      description: 'Earlier run: an id, a record, or the directory that drill run --output wrote',
    }),
    b: Args.string({ required: true, description: 'Later run' }),
  };
  static override flags = {
    history: historyFlag(),
  };

  protected async execute(): Promise<Answer<DrillComparison>> {
    const { args, flags } = await this.parse(DrillCompare);
    const read = (word: string) => readRecord(locateRecord(word, flags.history));
    const compared = compareDrills(read(args.a), read(args.b));
    const worse = [...compared.measures, ...compared.phases].filter((measure) => measure.isWorse);
    return {
      data: compared,
      findings: worse.map((measure) =>
        finding('drill-worse', 'warn', `${measure.measure}: ${measure.a} -> ${measure.b}`),
      ),
      screen: (style) => drillComparisonScreen(compared, style),
    };
  }
}
