// The process behind a practice cluster, an entry of its own in the bundle: `lab up` starts it, detached.
// Arguments: the directory of the lab, its lifetime in milliseconds, and how the tool is run.
import { LabSupervisor } from '../engine/workflows/lab/supervisor.ts';

const [dir = '', lifetime = '', file = '', ...args] = process.argv.slice(2);
const options = { dir, program: [file, ...args] as const, lifetimeMs: Number(lifetime) };
void LabSupervisor.start(options, () => process.exit(0)).then((supervisor) => {
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => void supervisor.end());
  // A lab without a working supervisor would be confusing, so the whole lab stops and the error is logged.
  process.on('uncaughtException', (error) => {
    console.error(error);
    void supervisor.end();
  });
});
