// Calls the cut on a machine of the bed, and prints the answer of each call as JSON.
// Usage: call-cut.ts CONTAINER,CONTAINER forecast|impose|probe|read|lift...
import { CONTAINER_CUT as cut } from '../../../src/engine/sites/containers/cut.ts';
import { findServer } from '../../../src/engine/sites/platforms.ts';
import { openHost } from '../../../src/engine/sites/transports.ts';

const [names = '', ...verbs] = process.argv.slice(2);
const servers = await Promise.all(names.split(',').map((name) => findServer(openHost(`docker://${name}`), {})));
const request = { allowed: [] };
const calls = {
  forecast: () => cut.forecast(servers, request),
  impose: () => cut.impose(servers, request, 'a "record",\nof two lines'),
  probe: () => cut.probe(servers, request),
  read: () => cut.read(servers),
  lift: () => cut.lift(servers),
};
const answers: Record<string, unknown> = {};
for (const verb of verbs as (keyof typeof calls)[]) answers[verb] = await calls[verb]();
process.stdout.write(JSON.stringify(answers));
