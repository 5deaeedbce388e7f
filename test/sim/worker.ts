// The process in which seeds run: takes the names of bugs to plant as arguments, and answers each stretch of seeds with its report.
import { importWithBugs } from '../helpers/planted-bugs.ts';

const engine = importWithBugs<typeof import('./campaign-part.ts')>('test/sim/campaign-part.ts', process.argv.slice(2));

process.on('message', ({ from, seeds }: { from: number; seeds: number }) => {
  void engine.then(({ runPart }) => runPart({ from, seeds, bugs: [] })).then((report) => process.send?.(report));
});
