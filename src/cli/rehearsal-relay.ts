// The entry of a rehearsal's relay in the rescue executable. Node itself gets the same script as an argument.
import { createRequire } from 'node:module';
import vm from 'node:vm';
import { RELAY } from '../engine/live/servers/relay.ts';

export { RELAY_ENTRY } from '../engine/live/servers/relay.ts';

export function runRelay(): void {
  vm.compileFunction(RELAY, ['require']).call(null, createRequire(process.execPath));
}
