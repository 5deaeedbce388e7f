// An instance in the shapes of Consul's answers.
import { isIP } from 'node:net';
import type { Instance } from '../machines/registry/registry-program.ts';
import { type Details, splitDetails } from './instance-details.ts';

export const DATACENTER = 'dc1';

export interface Entry extends Instance {
  readonly service: string;
  readonly details: Details;
  /** The index at which the instance or one of its checks changed last. Only listings know it. */
  readonly modified: number | undefined;
}

export function toEntry(service: string, instance: Instance, modified?: number): Entry {
  // Spreading is several times slower, and this runs for every instance of a listing.
  const { id, address, port, tags, checks, created } = instance;
  const { meta, details } = splitDetails(instance.meta);
  return { id, address, port, tags, checks, created, meta, details, service, modified };
}

/** The registry has no nodes of its own. Every address counts as one. */
export function toNode({ id, address, details }: Entry) {
  const Address = address || (details.nodeAddress ?? '');
  return { ID: '', Node: Address || id, Address, Datacenter: DATACENTER, TaggedAddresses: null, Meta: {} };
}

/** An IP address is also the default for the LAN and the WAN. */
function toTaggedAddresses({ address, port, details }: Entry): object | undefined {
  const [family, own] = [isIP(address), { Address: address, Port: port }];
  if (family === 0) return details.taggedAddresses;
  const defaults = family === 4 ? { lan_ipv4: own, wan_ipv4: own } : { lan_ipv6: own, wan_ipv6: own };
  return Object.assign(defaults, details.taggedAddresses);
}

export function toService(entry: Entry) {
  const { id, service, tags, address, port, meta, details, created, modified } = entry;
  return {
    ID: id,
    Service: service,
    Tags: tags,
    Address: address,
    TaggedAddresses: toTaggedAddresses(entry),
    Port: port,
    SocketPath: details.socketPath,
    Locality: details.locality,
    Meta: meta,
    Weights: details.weights ?? { Passing: 1, Warning: 1 },
    EnableTagOverride: details.enableTagOverride ?? false,
    CreateIndex: created,
    ModifyIndex: modified,
  };
}

export function toChecks(entry: Entry) {
  const [{ Node }, notes] = [toNode(entry), new Map(entry.details.notes)];
  return entry.checks.map((check) => ({
    Node,
    CheckID: check.id,
    Name: check.name,
    Status: check.status,
    Notes: notes.get(check.id) ?? '',
    Output: check.output,
    ServiceID: entry.id,
    ServiceName: entry.service,
    ServiceTags: entry.tags,
    Type: check.ttlMs === null ? '' : 'ttl',
    CreateIndex: entry.created,
    ModifyIndex: entry.modified,
  }));
}

export function toHealthEntry(entry: Entry): object {
  return {
    Node: toNode(entry),
    Service: toService(entry),
    Checks: toChecks(entry),
  };
}

export function toCatalogEntry(entry: Entry): object {
  const { TaggedAddresses, Weights, EnableTagOverride } = toService(entry);
  return {
    ...toNode(entry),
    NodeMeta: {},
    ServiceKind: '',
    ServiceID: entry.id,
    ServiceName: entry.service,
    ServiceAddress: entry.address,
    ServiceTaggedAddresses: TaggedAddresses,
    ServicePort: entry.port,
    ServiceSocketPath: entry.details.socketPath,
    ServiceLocality: entry.details.locality,
    ServiceTags: entry.tags,
    ServiceMeta: entry.meta,
    ServiceWeights: Weights,
    ServiceEnableTagOverride: EnableTagOverride,
    CreateIndex: entry.created,
    ModifyIndex: entry.modified,
  };
}
