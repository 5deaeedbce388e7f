import net from 'node:net';
import { UsageError } from '../../engine/errors.ts';
import type { AllowedAddress } from '../../engine/sites/cut/cut.ts';
import { repoRestoreFlags, targetFlags } from '../data/flags.ts';
import { checkFlag, durationFlag, flagsIn } from './common.ts';
import { rehearsalFlags } from './rehearsal.ts';

const helpGroup = 'RESTORE DRILL';
const { text, texts, toggle } = flagsIn(helpGroup);

/** The flags that only `drill run restore` takes. */
export const restoreDrillFlags = {
  ...repoRestoreFlags,
  before: { ...targetFlags.before, dependsOn: ['repo'] },
  until: { ...targetFlags.until, dependsOn: ['repo'] },
  snapshot: { ...text('<[host:]file>', 'Snapshot to restore, instead of a repository'), exclusive: ['repo'] },
  check: checkFlag("Your own check, with the product's client pointed at the copy", { helpGroup }),
  rto: durationFlag({ helpGroup, summary: 'Longest time from the download to the passed checks (default: 1h)' }),
  rpo: durationFlag({ helpGroup, summary: 'Longest period of writes that may be lost (default with --repo: 24h)' }),
  'allow-address': texts('<host[:port]>', 'Address or network that the spare hosts need, such as that of their LDAP'),
  'allow-server-address': texts(
    '<host[:port]>',
    'Address or network that the copy itself may use, such as a key service',
  ),
  scratch: text('<dir>', 'Where to download the backup (default: the directory for temporary files)'),
  binary: text('<file>', 'Server program for rehearsal and replay (default: $ETCD_BINARY etc., then PATH)'),
  'skip-rehearsal': toggle('Do not try the restore on this machine first'),
  'machine-module': rehearsalFlags['machine-module'],
};

const ADDRESS = /^(?:\[(?<v6>[^\]]+)\]|(?<host>[^:]+))(?::(?<port>\d{1,5}))?$/;
const NAME = /^[a-z\d_](?:[\w.-]{0,251}[a-z\d])?\.?$/i;

function isAddress(word: string): boolean {
  const [, address = '', bits] = /^([^/%]+)(?:\/([1-9]\d{0,2}))?$/.exec(word) ?? [];
  if (net.isIP(address) !== 0) return Number(bits ?? 0) <= (net.isIPv4(address) ? 32 : 128);
  return NAME.test(word) && !/^[\d.]+$/.test(word);
}

/** @throws {UsageError} If it is neither a name, nor an IP address, nor a network. */
export function parseAllowedAddress(word: string, flag = 'allow-address'): AllowedAddress {
  const { v6, host = v6 ?? word, port } = ADDRESS.exec(word)?.groups ?? {};
  if (isAddress(host) && (port === undefined || (Number(port) > 0 && Number(port) < 65_536)))
    return { host, port: port === undefined ? null : Number(port) };
  throw new UsageError(
    `--${flag} ${word} is not an address`,
    'Write a name, an IP address or a network, with or without a port: kms.example.com:443, 10.0.8.0/24, [fd00::1]:8200',
  );
}
