import dns from 'node:dns';
import { setMaxListeners } from 'node:events';
import net from 'node:net';
import { run } from '../../system/process.ts';

/** Taken now, because `--timeout` puts `stoppableLookup` in its place. */
const systemLookup = dns.lookup;

/**
 * Finds the addresses of a host as the system does, in a process that ends with `signal`. The library's own lookup
 * cannot be stopped: where no name server answers, which is part of many a disaster, it would hold this process for
 * another 20 s.
 */
export function stoppableLookup(signal: AbortSignal): net.LookupFunction {
  // Any number of lookups may wait for this one signal.
  setMaxListeners(0, signal);
  return (host, options, done) => {
    void run('getent', ['ahosts', '--', host], { signal }).then(({ stdout, startError }) => {
      // A system without that program.
      if (startError?.code === 'ENOENT') return systemLookup(host, options, done);
      const found = [...new Set(stdout.split('\n').map((line) => line.split(' ')[0] ?? ''))]
        .map((address) => ({ address, family: net.isIP(address) }))
        .filter((address) => address.family !== 0);
      const [first] = found;
      if (first === undefined) return done(Object.assign(new Error(`${host} is not known`), { code: 'ENOTFOUND' }), '');
      return options.all === true ? done(null, found) : done(null, first.address, first.family);
    });
  };
}
