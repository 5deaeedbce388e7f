import type { DecodedEntry, MemberReading } from '../../../model/reading.ts';
import type { BoltFile } from '../../../formats/bbolt/file.ts';
import type { CellVisit } from '../../../formats/bbolt/walk.ts';
import { findUserKey } from './db/key-value.ts';
import { decodeEtcdEntry } from './requests.ts';

/** The prefixes of Kubernetes and of OpenShift, and the key that an API server writes whatever its prefix is. */
const PREFIXES = ['/registry/', '/kubernetes.io/', 'compact_rev_key'];
const PREFIX_BYTES = PREFIXES.map((prefix) => Buffer.from(prefix));

const ANY_PREFIX = `\\(${PREFIXES.join('\\|')}\\)`;
/**
 * A stored row begins with the tag of its key, which is a line break, and with the length of the key. That takes longer to
 * search for, so the prefix alone is tried first.
 */
const ROW_PATTERNS = [ANY_PREFIX, `^..\\?${ANY_PREFIX}`];
/** A database that holds only what Kubernetes creates by itself is far smaller. */
const MAX_DEFAULTS_BYTES = 64 * 2 ** 20;

/**
 * Whether an etcd database holds a key of Kubernetes. Stops at the first one, and skips damaged pages. If the oldest and
 * newest keys of a partial file do not show it, its host searches the file. If that is too large for a host without grep,
 * those keys decide: an API server is the first client of its store, and writes every few seconds.
 */
export function holdsKubernetesKeys(bolt: BoltFile): boolean {
  const [bucket, { partial }] = [bolt.bucket('key'), bolt.source];
  if (partial === null) return hasKubernetesKey(bucket?.cells({ onDamage: () => {} }) ?? []);
  return (
    hasKubernetesKey(bucket?.edgeCells() ?? []) || ROW_PATTERNS.every((pattern) => partial.search(pattern) === 'yes')
  );
}

export function isKubernetesKey(key: string): boolean {
  return PREFIXES.some((prefix) => key.startsWith(prefix));
}

function hasKubernetesKey(rows: Iterable<CellVisit>): boolean {
  const span = { from: 0, to: 0 };
  for (const { page, cell } of rows) {
    const { bytes } = page;
    if (findUserKey(bytes, cell.valueStart, cell.end, span) && hasKubernetesPrefix(bytes, span.from, span.to))
      return true;
  }
  return false;
}

export function hasKubernetesPrefix(bytes: Buffer, from: number, to: number): boolean {
  for (const prefix of PREFIX_BYTES) {
    const end = from + prefix.length;
    const mayMatch = end <= to && bytes[from] === prefix[0] && bytes[end - 1] === prefix[prefix.length - 1];
    if (mayMatch && prefix.compare(bytes, from, end) === 0) return true;
  }
  return false;
}

/**
 * Whether a verification that has seen every row found a key of Kubernetes, by the `state` of its report. It saves a
 * restore a second pass, and is no part of the report, which is printed.
 */
export const SEEN_KUBERNETES_KEYS = new WeakMap<object, boolean>();

const SYSTEM = 'kube-(?:system|public|node-lease)';
/**
 * What API servers, controllers and kubelets create in an empty store. A cluster that was set up holds more: kubeadm
 * alone adds a config map, a deployment and a daemon set.
 */
const DEFAULT_KEYS = new RegExp(
  `^(?:compact_rev_key$|/registry/(?:${[
    String.raw`apiregistration\.k8s\.io/apiservices/`,
    '(?:clusterroles|clusterrolebindings)/(?:system:|(?:admin|cluster-admin|edit|view)$)',
    `(?:roles|rolebindings)/${SYSTEM}/(?:system:|extension-apiserver-)`,
    '(?:flowschemas|prioritylevelconfigurations|servicecidrs|ipaddresses|ranges|masterleases|peerserverleases)/',
    '(?:minions|csinodes|certificatesigningrequests|events)/',
    'priorityclasses/system-',
    `namespaces/(?:default|${SYSTEM})$`,
    `(?:leases|pods|serviceaccounts)/${SYSTEM}/`,
    'serviceaccounts/default/default$',
    String.raw`configmaps/[^/]+/(?:kube-root-ca\.crt$|extension-apiserver-authentication$|kube-apiserver-legacy-)`,
    '(?:services/specs|services/endpoints|endpointslices)/default/kubernetes$',
  ].join('|')}))`,
);

/** Whether a database has keys, and every one, also in its history, is one that Kubernetes creates by itself. */
export function holdsOnlyKubernetesDefaults(bolt: BoltFile): boolean {
  const [bucket, { partial }] = [bolt.bucket('key'), bolt.source];
  if (partial !== null) {
    if (partial.origin.contentEnd > MAX_DEFAULTS_BYTES || !areAllDefaults(bucket?.edgeCells() ?? [])) return false;
    partial.want();
  }
  let isDamaged = false;
  return areAllDefaults(bucket?.cells({ onDamage: () => void (isDamaged = true) }) ?? []) && !isDamaged;
}

function areAllDefaults(rows: Iterable<CellVisit>): boolean {
  const span = { from: 0, to: 0 };
  let hasKeys = false;
  for (const { page, cell } of rows) {
    if (!findUserKey(page.bytes, cell.valueStart, cell.end, span)) return false;
    if (!DEFAULT_KEYS.test(page.bytes.toString('latin1', span.from, span.to))) return false;
    hasKeys = true;
  }
  return hasKeys;
}

/** Whether one of these log entries writes a key of Kubernetes. */
export function writesKubernetesKeys(reading: MemberReading, from: number, to: number): boolean {
  if (from > to) return false;
  for (const record of reading.records({ from, to }))
    if (record.type === 'entry' && record.kind === 'command' && writesOne(decodeEtcdEntry(record))) return true;
  return false;
}

function writesOne({ op, key, nested = [] }: DecodedEntry): boolean {
  return (op === 'put' && isKubernetesKey(key ?? '')) || nested.some(writesOne);
}
