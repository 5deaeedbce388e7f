// The entry of the rescue executable (scripts/rescue.mjs): Node, the tool and its native code in one file. Both the
// main thread and the thread of a reading command begin here.
import '../cli/user-variables.ts';
import { getAsset } from 'node:sea';
import { isMainThread, workerData } from 'node:worker_threads';
import { main } from '../cli/main.ts';
import { shareStage, writeAll } from '../cli/frame/output.ts';
import { RELAY_ENTRY, runRelay } from '../cli/rehearsal-relay.ts';
import { exitSoon, isReadOnlyCommand, supervise, type ThreadData } from '../cli/supervise.ts';
import { carriedParts, PACKAGE, packageJson } from './carried-parts.ts';

/** Starts one command line, or a process of a practice cluster or rehearsal: those are started as scripts of a package. */
async function start(words: string[]): Promise<void> {
  const [script, ...rest] = words;
  if (script === `${PACKAGE}dist/cli/lab-supervisor.js`) {
    process.argv.splice(2, 1);
    await import('../cli/lab-supervisor.ts');
  } else if (script === RELAY_ENTRY) {
    runRelay();
  } else if (script === `${PACKAGE}bin/run.js`) {
    await start(rest);
  } else if (words.length === 1 && script === '--version') {
    const { name, version } = packageJson();
    writeAll(1, `${name}/${version} ${process.platform}-${process.arch} node-${process.version}\n`);
  } else if (isReadOnlyCommand(words)) {
    const loader = new URL(`data:text/javascript,${encodeURIComponent(getAsset('loader.js', 'utf8'))}`);
    await supervise(words, new URL(`file://${PACKAGE}`), loader);
  } else {
    await main(words, new URL(`file://${PACKAGE}`), await carriedParts());
    exitSoon();
  }
}

async function startThread({ words, root, stage }: ThreadData): Promise<void> {
  shareStage(stage);
  await main(words, new URL(root), await carriedParts());
}

void (isMainThread ? start(process.argv.slice(2)) : startThread(workerData as ThreadData));
