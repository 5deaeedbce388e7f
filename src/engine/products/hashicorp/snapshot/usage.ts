// Says under which names the records of Consul, Nomad and Vault are counted. No id of a token, a session or a lease is among them.
import { Decoder } from '@msgpack/msgpack';
import { decodeKey, splitKey, UsageCounter } from '../../../disk/snapshots/usage.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { anyKey } from '../../../formats/msgpack-keys.ts';
import { isRecord } from '../../../model/is-record.ts';
import type { UsageRow } from '../../../model/snapshot-file.ts';
import type { FileSource } from '../../../system/file-source.ts';
import { orElse } from '../../../system/or-else.ts';

type Fields = Record<string, unknown>;
type Naming = (record: Fields) => string[];

const text = (value: unknown): string => (value instanceof Uint8Array ? decodeKey(value) : '');
const fields = (value: unknown): Fields => (isRecord(value) ? value : {});

const byKey: Naming = (record) => splitKey(text(record['Key']));

/** The record of a node has neither a service nor a check. */
const byService: Naming = (record) => {
  const name = text(fields(record['Service'])['Service']) || text(fields(record['Check'])['ServiceName']);
  return name === '' ? [] : [name];
};

function inNamespace(record: Fields, steps: readonly string[]): string[] {
  const namespace = text(record['Namespace']);
  return [...(namespace === '' || namespace === 'default' ? [] : [`${namespace}: `]), ...steps];
}

/** Nomad names a child `<parent>/dispatch-<time>-<random>` or `<parent>/periodic-<time>`. */
const byJob: Naming = (record) =>
  inNamespace(record, [text(record['JobID'] ?? record['ID']).replace(/(\/(?:dispatch|periodic)-).*$/s, '$1*')]);

const OF_JOBS = ['Job', 'JobVersion', 'JobSummary', 'JobSubmission', 'Eval', 'Alloc', 'Deployment', 'ScalingEvents'];

const NAMINGS: Readonly<Record<'consul' | 'nomad', ReadonlyMap<string, Naming>>> = {
  consul: new Map([
    ['KVS', byKey],
    ['Tombstone', byKey],
    ['Register', byService],
  ]),
  nomad: new Map([
    ...OF_JOBS.map((type) => [type, byJob] as const),
    ['Variables', (record) => inNamespace(record, splitKey(text(record['Path'])))],
  ]),
};

export class RecordUsage {
  private readonly decoder = new Decoder({ useBigInt64: true, keyDecoder: anyKey, rawStrings: true });

  constructor(
    private readonly product: 'consul' | 'nomad',
    readonly counter: UsageCounter,
  ) {}

  needsBody(type: string): boolean {
    return NAMINGS[this.product].has(type);
  }

  /** A record that cannot be decoded counts for its type alone. A trial restore reports it. */
  add(type: string, body: Uint8Array, bytes: number): void {
    const naming = NAMINGS[this.product].get(type);
    this.counter.add(type, naming?.(fields(orElse(() => this.decoder.decode(body), null))) ?? [], bytes);
  }
}

/**
 * What Vault keeps where. The first group is always shown, and the second as far as it holds no id. The id of a mount is
 * no secret, and the table that gives its path is encrypted.
 */
const VAULT_PLACES: readonly (readonly [type: string, pattern: RegExp])[] = [
  // The id of a lease begins with the path of the request that has created it.
  ['leases', /^sys\/expire\/id\/()(.*)/s],
  ['leases of tokens', /^(sys\/expire\/token\/)/],
  ['tokens', /^(sys\/token\/id\/)/],
  ['token accessors', /^(sys\/token\/accessor\/)/],
  ['child tokens', /^(sys\/token\/parent\/)/],
  ['secrets engine', /^(logical\/[0-9a-f-]{36}\/)(.*)/s],
  ['auth method', /^(auth\/[0-9a-f-]{36}\/)(.*)/s],
  ['other', /^()(.*)/s],
];

/** For a vault.db whose pages are sound. */
export function readVaultUsage(source: FileSource): UsageRow[] {
  const counter = new UsageCounter();
  for (const { key, value } of BoltFile.open(source).bucket('data')?.items() ?? [])
    countVaultEntry(counter, key, key.length + value.length);
  return counter.end();
}

export function countVaultEntry(counter: UsageCounter, key: Uint8Array, bytes: number): void {
  const [, namespace = '', rest = ''] = /^(namespaces\/[\w-]{1,36}\/)?(.*)/s.exec(decodeKey(key)) ?? [];
  for (const [type, pattern] of VAULT_PLACES) {
    const [, shown, below = ''] = pattern.exec(rest) ?? [];
    if (shown === undefined) continue;
    const folders = splitKey(below.slice(0, below.lastIndexOf('/') + 1));
    return counter.add(type, [namespace, shown, ...folders].filter(Boolean), bytes);
  }
}
