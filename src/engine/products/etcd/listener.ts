import path from 'node:path';
import { type ClientListener, isGlobalAddress, isLoopback, isWildcard, keyPair } from '../../live/client-listener.ts';
import { firstSetting } from '../../model/host-rules.ts';
import { addressOf, splitAddress } from '../../system/route.ts';

const DEFAULT_URL = 'http://localhost:2379';
/** k3s and RKE2 write etcd's settings themselves, and keep its certificates beside its data. */
const RANCHER_DATA = /\/server\/db\/etcd\/?$/;

function parseUrls(list: string | null) {
  return (list ?? '')
    .split(',')
    .map((url) => url.trim())
    .filter((url) => /^https?:\/\/[^/@]*:\d+\/?$/i.test(url))
    .map((url) => ({ address: addressOf(url), ...splitAddress(addressOf(url)), isSecure: /^https/i.test(url) }));
}

/** Chooses the listener behind an advertised URL, since that is the one for which the certificate was made. */
export function readListener(settings: ReadonlyMap<string, string>): ClientListener | null {
  const setting = (...names: string[]): string | null => firstSetting(settings, ...names);
  const dataDir = setting('data-dir') ?? '';
  if (setting('listen-client-urls') === null && RANCHER_DATA.test(dataDir)) return rancherListener(dataDir);

  const listeners = parseUrls(setting('listen-client-urls') ?? DEFAULT_URL);
  const advertised = parseUrls(setting('advertise-client-urls')).filter(({ address }) => isGlobalAddress(address));
  const paired = listeners.map((listener) => {
    const alike = advertised.filter(({ port, isSecure }) => port === listener.port && isSecure === listener.isSecure);
    const same = alike.find(({ host }) => host === listener.host);
    const url = same ?? (isLoopback(listener.host) ? undefined : alike[0]);
    return {
      ...listener,
      url,
      rank: same !== undefined ? 0 : url === undefined ? 3 : isWildcard(listener.host) ? 1 : 2,
    };
  });
  const [best] = paired.toSorted((a, b) => a.rank - b.rank);
  if (best === undefined) return null;

  // With --auto-tls, etcd signs a certificate itself, for the addresses on which it listens.
  const isGenerated = best.isSecure && setting('cert-file') === null;
  const serverCert = setting('cert-file') ?? path.posix.join(dataDir, 'fixtures/client/cert.pem');
  const ca = setting('trusted-ca-file', 'ca-file');
  const beside = (name: string): string => path.posix.join(path.posix.dirname(serverCert), name);
  const peerPairs = [
    ...keyPair(setting('peer-client-cert-file'), setting('peer-client-key-file')),
    ...keyPair(setting('peer-cert-file'), setting('peer-key-file')),
  ];
  const clientPairs = [
    // kubeadm makes this one for checks on the host.
    ...keyPair(beside('healthcheck-client.crt'), beside('healthcheck-client.key')),
    ...keyPair(setting('client-cert-file'), setting('client-key-file')),
    ...keyPair(setting('cert-file'), setting('key-file')),
    ...peerPairs,
  ];
  return {
    host: /^[\w.:%-]*$/.test(best.host) ? best.host : null,
    port: best.port,
    advertised: isGenerated ? null : (best.url?.address ?? null),
    ownHost: best.url?.host ?? null,
    isSecure: best.isSecure,
    serverCert,
    authorities: ca === null ? [] : [ca],
    // With an authority, etcd asks for a certificate even without --client-cert-auth.
    clientPairs: ca === null && setting('client-cert-auth') !== 'true' ? [] : clientPairs,
    peerPair: peerPairs[0] ?? null,
  };
}

function rancherListener(dataDir: string): ClientListener {
  const file = (name: string): string => path.posix.join(dataDir, '../../tls/etcd', name);
  return {
    host: '127.0.0.1',
    port: 2379,
    advertised: null,
    isSecure: true,
    serverCert: file('server-client.crt'),
    authorities: [file('server-ca.crt')],
    clientPairs: keyPair(file('server-client.crt'), file('server-client.key')),
    peerPair: { cert: file('peer-server-client.crt'), key: file('peer-server-client.key') },
  };
}
