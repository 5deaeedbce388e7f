import dns from 'node:dns';
import { setMaxListeners } from 'node:events';
import net from 'node:net';
import { run } from '../system/process.ts';

/** Saved now, because `--timeout` replaces it with `stoppableLookup`. */
const systemLookup = dns.lookup;

/**
 * Resolves a host name as the system does, but in a child process that `signal` ends. Node's own lookup cannot be
 * cancelled. If no name server answers, as is common in an outage, it would keep this process alive for another 20 s.
 */
export function stoppableLookup(signal: AbortSignal): net.LookupFunction {
  // Any number of lookups may wait for this one signal.
  setMaxListeners(0, signal);
  return (host, options, done) => {
    void run('getent', ['ahosts', '--', host], { signal }).then(({ stdout, startError }) => {
      // This system has no getent.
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
