// What a running copy of Consul, Nomad or Vault does, starts and needs.
import { AUDIT_BLOCKED } from '../../model/causes.ts';
import { type CopyConduct, type KeyService, PASSIVE_COPY } from '../../model/copy-conduct.ts';
import { type ConfigurationDocument, joinItems, type Settings, splitItems } from '../../model/host-rules.ts';
import { compareVersions, releaseOf } from '../../model/version.ts';
import { joinAddress, splitAddress } from '../../system/route.ts';
import { SEAL_UNAVAILABLE } from './causes.ts';
import { records } from './listener.ts';

const KEY_SERVICES = 'key-services';
const METADATA = String.raw`169\.254\.169\.254`;

/** The types of `seal` and `keyring` blocks that ask another machine, with the names under which their clouds answer. */
const REMOTE_KEYS: Readonly<Record<string, RegExp | null>> = {
  transit: null,
  kmip: null,
  awskms: new RegExp(String.raw`^(?:(?:kms|sts)(?:-fips)?\.(?:[\w-]+\.)?amazonaws\.com|${METADATA})$`),
  gcpckms: new RegExp(String.raw`^(?:(?:cloudkms|oauth2)\.googleapis\.com|metadata\.google\.internal|${METADATA})$`),
  azurekeyvault: new RegExp(String.raw`^(?:[\w-]+\.vault\.azure\.net|login\.microsoftonline\.com|${METADATA})$`),
  ocikms: new RegExp(String.raw`^(?:[\w.-]+\.oraclecloud\.com|${METADATA})$`),
  alicloudkms: /^kms[\w.-]+\.aliyuncs\.com$/,
};

/** Keeps the type and the address of each key service. The rest of its block may hold credentials. */
export function addKeyServices(settings: Settings, { content }: ConfigurationDocument): void {
  const found = [...records(content['seal']), ...records(content['keyring'])]
    .flatMap((block) => Object.entries(block))
    .filter(([type]) => Object.hasOwn(REMOTE_KEYS, type))
    .flatMap(([type, blocks]) => records(blocks).map((block) => ({ type, block })))
    .filter(({ block }) => ![true, 'true'].includes(block['disabled'] as string))
    .map(({ type, block }) => `${type}@${readAddress(block['address'] ?? block['endpoint'])}`);
  if (found.length > 0) settings.set(KEY_SERVICES, joinItems([...splitItems(settings.get(KEY_SERVICES)), ...found]));
}

function readAddress(value: unknown): string {
  const url = typeof value === 'string' ? URL.parse(value.includes('://') ? value : `https://${value}`) : null;
  if (url === null || url.hostname === '') return '';
  return joinAddress(url.hostname.replaceAll(/[[\]]/g, ''), Number(url.port) || (url.protocol === 'http:' ? 80 : 443));
}

function findKeyServices(settings: ReadonlyMap<string, string>): KeyService[] {
  return splitItems(settings.get(KEY_SERVICES)).map((item) => {
    const [type = '', address = ''] = item.split('@');
    const isAt = (host: string): boolean =>
      (address !== '' && splitAddress(address).host === host.toLowerCase()) ||
      REMOTE_KEYS[type]?.test(host.toLowerCase()) === true;
    return { type, address: address || null, isAt };
  });
}

const MERGES = 'the two clusters merge, and either leader can overwrite the data of the other';

const consul = {
  ...PASSIVE_COPY,
  effects: [
    'If its service mesh has its authority in Vault, it replaces the signing key there. It also connects to the clusters that it is peered with',
  ],
  harmToOriginal: ['The copy may delete the key in Vault with which the other cluster signs for its service mesh'],
  warning: {
    message: `If this server meets an agent of the old cluster while that still runs, ${MERGES}`,
    fix: 'Beside a running cluster, give it an address of its own, and no retry_join, retry_join_wan or start_join',
  },
  listTamingSettings: (version) => [
    'connect { enabled = false }',
    ...(compareVersions(releaseOf(version), '1.13.0') >= 0 ? ['peering { enabled = false }'] : []),
  ],
} satisfies CopyConduct;

const nomad = {
  ...PASSIVE_COPY,
  effects: ['Clients that reach it stop the allocations that were started after the snapshot'],
  harmToOriginal: ['Clients that reach the copy stop allocations that the other cluster still runs'],
  warning: {
    message: `If this server meets a server of the old cluster while that still runs, ${MERGES}`,
    fix:
      'Beside a running cluster, give it an address of its own and no server_join, and turn off server_auto_join ' +
      'and auto_advertise in its consul block',
  },
  // This belongs into the server block. Without schedulers, the jobs stay as they are.
  listTamingSettings: () => ['num_schedulers = 0'],
  // A client leaves its tasks running when it stops.
  work: {
    what: 'the jobs of the backup',
    worker: 'another Nomad agent, which may be a client',
    programs: ['nomad'],
    remedy: 'stop that agent',
    isWorker: (words) => /(?:^|\/)nomad$/.test(words[0] ?? '') && words[1] === 'agent',
    findInServer: (settings) =>
      ['client.enabled', 'client', 'dev'].some((name) => settings.get(name) === 'true')
        ? {
            reason: 'is also a Nomad client',
            remedy:
              'set "enabled = false" in every client block, leave out the flag -client, and restart the server if it runs',
          }
        : null,
  },
  findKeyServices,
} satisfies CopyConduct;

const REVOKES =
  'Once it is unsealed, it revokes the leases that have expired, in the real databases and clouds that it can reach';

const vault = {
  ...PASSIVE_COPY,
  effects: [REVOKES, 'It changes the passwords of its static roles in the directories and databases that it can reach'],
  harmToOriginal: [
    'The copy does not see renewals, so it revokes leases and credentials that the other cluster still uses',
  ],
  warning: {
    message: REVOKES,
    fix: 'Beside a running cluster, give it an address of its own, on a network without a route to those systems',
  },
  findKeyServices,
  causesOfIsolation: [AUDIT_BLOCKED.id, SEAL_UNAVAILABLE.id],
  ownLabels: ['vault', 'openbao'].flatMap((prefix) =>
    ['active', 'initialized', 'perf-standby', 'sealed', 'version'].map((name) => `${prefix}-${name}`),
  ),
} satisfies CopyConduct;

export const COPY_CONDUCT = { consul, nomad, vault };
