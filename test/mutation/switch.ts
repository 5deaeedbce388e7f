// Every instrumented file calls this. It turns one mutant on, or records which test reaches which mutant. It is steered
// by files in the sandbox, because some tests start the tool with an environment of their own.
import fs from 'node:fs';
import path from 'node:path';

export const SWITCH_FILES = {
  /** Holds the id of the mutant, RECORD, or nothing. */
  mutant: 'mutant.txt',
  /** Holds the title of the running test or suite. */
  title: 'title.txt',
  /** Gets a line with an id and a title when a test first reaches a mutant. */
  hits: 'hits.jsonl',
} as const;
export const RECORD = 'record';

/** Stands in for the counters that instrumented code raises. */
function makeRecorder(root: string): object {
  const titleFile = fs.openSync(path.join(root, SWITCH_FILES.title), 'r');
  const buffer = Buffer.alloc(4096);
  const lastTitles = new Map<string | symbol, string>();
  const set = (_counters: object, id: string | symbol): boolean => {
    const title = buffer.toString('utf8', 0, fs.readSync(titleFile, buffer, 0, buffer.length, 0));
    if (lastTitles.get(id) !== title)
      fs.appendFileSync(path.join(root, SWITCH_FILES.hits), `${JSON.stringify([id, title])}\n`);
    lastTitles.set(id, title);
    return true;
  };
  return new Proxy({}, { set });
}

/** Turns the mutant off in this process, and in those that it starts from now on. */
export function turnOff(root: string): void {
  fs.writeFileSync(path.join(root, SWITCH_FILES.mutant), '');
  Object.assign((globalThis as { __stryker__?: object }).__stryker__ ?? {}, { activeMutant: '' });
}

/** This is a call, because a bundle with several chunks may run a plain import after the file that needs it. */
export function installSwitch(root: string): void {
  if ('__stryker__' in globalThis) return;
  const activeMutant = fs.readFileSync(path.join(root, SWITCH_FILES.mutant), 'utf8');
  const mutantCoverage = { static: activeMutant === RECORD ? makeRecorder(root) : {} };
  Object.assign(globalThis, { __stryker__: { activeMutant, mutantCoverage } });
}
