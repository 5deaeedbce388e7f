// The process of a SimWorker. It is bundled, with any planted bugs, before it is started.
import { runPart } from './campaign-part.ts';

process.on('message', ({ from, seeds }: { from: number; seeds: number }) => {
  void runPart({ from, seeds, bugs: [] }).then((report) => process.send?.(report));
});
