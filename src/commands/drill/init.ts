import { Args, Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { ENGINES, PRACTICE_ENGINE } from '../../engine/workflows/drill/engines.ts';
import { columns } from '../../cli/render/table.ts';
import { command, placeholder } from '../../engine/model/command.ts';
import { RESTORE_DRILL } from '../../engine/model/drill-names.ts';
import { outputFlag } from '../../cli/flags/common.ts';

interface DrillInitReport {
  /** The drill file; null when the catalogue was shown. */
  text: string | null;
  /** Where it was written; null for stdout. */
  file: string | null;
  scenarios: {
    name: string;
    topic: string;
    title: string;
    nodes: number;
    seconds: number;
    /** The values of `engine` that it supports. */
    engines: string[];
    /** Whether it also runs on a cluster of the operator's own. */
    isForStaging: boolean;
    limits: Readonly<Partial<Record<string, number>>>;
  }[];
}

export default class DrillInit extends BaseCommand<DrillInitReport> {
  static override summary = 'List the drills, or write a drill file';
  static override description = `Without a name, lists all drills and how long they take. With a name, prints a drill
file that explains every field, or writes it to the file given with -o.`;
  static override examples = [
    '',
    'quorum-loss-3 -o drills/quorum-loss.yaml',
    'quorum-loss-3 --cluster-kind consul -o drills/consul.yaml',
  ];
  static override commonFlags = ['output', 'cluster-kind'];
  static override args = { scenario: Args.string({ description: 'Name of a drill' }) };
  static override flags = {
    output: outputFlag('<file>', 'File to create'),
    'cluster-kind': Flags.option({
      aliases: ['engine', 'product'],
      options: ENGINES,
      default: PRACTICE_ENGINE,
      summary: 'Product to run the drill on; also determines the limits in the file',
    })(),
  };

  protected async execute(): Promise<Answer<DrillInitReport>> {
    const { args, flags } = await this.parse(DrillInit);
    const { catalogue, supportedEngines } = await import('../../engine/workflows/drill/scenarios/index.ts');
    const { drillTemplate } = await import('../../engine/workflows/drill/source.ts');
    const { DEFAULT_LIMITS, RESTORE_TITLE } = await import('../../engine/workflows/drill/restore/scenario.ts');
    const scenarios: DrillInitReport['scenarios'] = catalogue().map((scenario) => {
      const { name, topic, title, nodes, seconds, limits } = scenario;
      return {
        name,
        topic,
        title,
        nodes,
        seconds,
        engines: supportedEngines(scenario),
        isForStaging: scenario.stops !== undefined,
        limits: { ...limits },
      };
    });
    const restore = {
      name: RESTORE_DRILL,
      topic: 'snapshots and backups',
      title: RESTORE_TITLE,
      nodes: 3,
      seconds: 30,
    };
    scenarios.push({ ...restore, engines: [...ENGINES], isForStaging: false, limits: { ...DEFAULT_LIMITS } });
    if (args.scenario === undefined) {
      return {
        data: { text: null, file: null, scenarios },
        next: [
          command('drill run', ['quorum-loss-3'], { output: 'results' }),
          command('drill init', ['quorum-loss-3'], { o: 'drills/quorum-loss.yaml' }),
        ],
        screen: (style) =>
          columns(
            scenarios,
            [
              { header: 'DRILL', cell: (drill) => style.strong(drill.name) },
              { header: 'TOPIC', cell: (drill) => drill.topic, drop: 1 },
              { header: 'MEMBERS', cell: (drill) => drill.nodes },
              { header: 'ABOUT', align: 'right', cell: (drill) => `${drill.seconds} s` },
              {
                header: 'RUNS ON',
                cell: ({ engines, isForStaging }) => [...engines, ...(isForStaging ? ['your cluster'] : [])].join(', '),
                drop: 3,
              },
              { header: 'WHAT HAPPENS', cell: (drill) => drill.title, drop: 2 },
            ],
            style.terminal ? { width: style.width } : {},
          ),
      };
    }
    const backup = args.scenario === RESTORE_DRILL ? { repo: placeholder('repository') } : {};
    const text = drillTemplate(args.scenario, flags['cluster-kind']);
    if (flags.output !== undefined)
      (await import('../../engine/operations/install/case/case-directory.ts')).writeNewFile(flags.output, text);
    return {
      data: { text, file: flags.output ?? null, scenarios },
      next: [command('drill run', [flags.output ?? args.scenario], { ...backup, output: 'results' })],
      screen: (style) =>
        flags.output === undefined ? text.trimEnd().split('\n') : [`${style.good('WRITTEN')}  ${flags.output}`],
    };
  }
}
