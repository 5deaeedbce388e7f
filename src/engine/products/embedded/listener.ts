import { type ClientListener, isGlobalAddress, keyPair } from '../../live/client-listener.ts';
import { firstSetting } from '../../model/host-rules.ts';
import { splitAddress } from '../../system/route.ts';

/** A member takes clients and other members at one port, and its own certificate is valid for both. */
export function readListener(settings: ReadonlyMap<string, string>): ClientListener | null {
  const setting = (name: string): string | null => firstSetting(settings, name);
  const advertised = setting('advertise') ?? '';
  const { host, port } = splitAddress(setting('listen') ?? advertised);
  if (port === 0) return null;
  const ca = setting('ca');
  return {
    host,
    port,
    advertised: isGlobalAddress(advertised) ? advertised : null,
    isSecure: ca !== null,
    serverCert: null,
    authorities: ca === null ? [] : [ca],
    clientPairs: keyPair(setting('cert'), setting('key')),
    peerPair: null,
  };
}
