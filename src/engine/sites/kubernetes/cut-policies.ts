// The NetworkPolicies of a restore drill, and what could open them. Nothing here calls the API server.
import { isDeepStrictEqual } from 'node:util';
import { HELPER_LABEL, WITNESS_LABEL, WITNESS_PORTS } from './helper-spec.ts';
import type { LabelSelector, Labels, NetworkPolicy, Pod, PolicyRule, Requirement, StatefulSet } from './objects.ts';

const DNS_PORT = 53;
/** A policy sees the port behind a Service, and the DNS of OpenShift listens on this one. */
const OPENSHIFT_DNS_PORT = 5353;
const PARTS = ['servers', 'helpers', 'witness'] as const;

export type Policies = Readonly<Record<string, NetworkPolicy['spec']>>;

export function portsOf(port: number | string): NonNullable<PolicyRule['ports']> {
  return ['TCP', 'UDP'].map((protocol) => ({ protocol, port }));
}

export function inNamespace(name: string): LabelSelector {
  return { matchLabels: { 'kubernetes.io/metadata.name': name } };
}

export function policyNames({ metadata }: StatefulSet): string[] {
  return PARTS.map((part) => `raft-inspector-${metadata.name}.${part}`);
}

/**
 * The policies by their names, in the form in which the API server returns them. The servers are selected as their
 * StatefulSet selects them, because Cilium ignores the label with the name of a pod.
 */
export function draftPolicies(set: StatefulSet, allowed: readonly PolicyRule[]): Policies {
  const { name } = set.metadata;
  const servers = { podSelector: set.spec.selector };
  const helpers = { podSelector: { matchLabels: { [HELPER_LABEL]: name } } };
  const witness = { podSelector: { matchLabels: { [WITNESS_LABEL]: name } } };
  const inside = [servers, helpers];
  const policyTypes = ['Ingress', 'Egress'] as const;
  const egress = [
    { to: inside },
    { ports: portsOf(DNS_PORT) },
    { to: [{ namespaceSelector: inNamespace('openshift-dns') }], ports: portsOf(OPENSHIFT_DNS_PORT) },
    { to: [witness], ports: [{ protocol: 'TCP', port: WITNESS_PORTS.control }] },
    ...allowed,
  ];
  const cut = { policyTypes, ingress: [{ from: inside }], egress };
  // The witness is open to the copy even in a namespace that denies everything, so only the cut can stop a probe.
  const open = { policyTypes, ingress: [{ from: inside }], egress: [{ to: inside }] };
  const specs = [
    { ...servers, ...cut },
    { ...helpers, ...cut },
    { ...witness, ...open },
  ];
  return Object.fromEntries(policyNames(set).map((each, at) => [each, specs[at] as NetworkPolicy['spec']]));
}

/** The pods that the policy of the servers would cut off, and let the copy reach, although they are not its members. */
export function findForeignPods({ metadata, spec }: StatefulSet, pods: readonly Pod[]): string[] {
  const isOwn = (name: string): boolean => name.replace(/-\d+$/, '') === metadata.name;
  return pods
    .filter(({ status }) => !['Succeeded', 'Failed'].includes(status?.phase ?? ''))
    .filter((pod) => requirementsOf(spec.selector).every((each) => meets(pod.metadata.labels ?? {}, each)))
    .map((pod) => pod.metadata.name)
    .filter((name) => !isOwn(name));
}

/**
 * The names of the other policies that select a server and allow more than the cut does. Policies only add up.
 * @param servers The labels that each server has now, and those with which it is made.
 * @param ownLabels Those that a server may give itself once it has data.
 */
export function findOpeningPolicies(
  set: StatefulSet,
  servers: readonly { readonly now: Labels; readonly made: Labels }[],
  policies: readonly NetworkPolicy[],
  ownLabels: readonly string[] = [],
): string[] {
  // A label that a server has given itself, such as vault-active, can have any value in a moment.
  const maySelect = (selector: LabelSelector): boolean =>
    servers.some(({ now, made }) =>
      requirementsOf(selector).every(
        (each) =>
          meets(now, each) ||
          meets(made, each) ||
          ownLabels.includes(each.key) ||
          (each.key in now && !(each.key in made)),
      ),
    );
  const staysInside = ({ from, to, ports = [] }: PolicyRule, direction: 'Ingress' | 'Egress'): boolean => {
    const peers = from ?? to ?? [];
    const isDns = ports.length > 0 && ports.every(({ port, endPort }) => port === DNS_PORT && endPort === undefined);
    if (direction === 'Egress' && isDns) return true;
    return (
      peers.length > 0 &&
      peers.every(
        ({ podSelector, namespaceSelector }) =>
          namespaceSelector === undefined && podSelector !== undefined && isNarrower(podSelector, set.spec.selector),
      )
    );
  };
  const opens = ({ policyTypes, ingress = [], egress = [] }: NetworkPolicy['spec']): boolean =>
    policyTypes.some((type) => (type === 'Ingress' ? ingress : egress).some((rule) => !staysInside(rule, type)));
  return policies
    .filter(
      ({ metadata, spec }) => !policyNames(set).includes(metadata.name) && maySelect(spec.podSelector) && opens(spec),
    )
    .map(({ metadata }) => metadata.name);
}

function isNarrower(selector: LabelSelector, other: LabelSelector): boolean {
  const own = requirementsOf(selector);
  return requirementsOf(other).every((wanted) => own.some((each) => isDeepStrictEqual(each, wanted)));
}

function requirementsOf({ matchLabels = {}, matchExpressions = [] }: LabelSelector): Requirement[] {
  const equal = Object.entries(matchLabels).map(([key, value]) => ({ key, operator: 'In', values: [value] }));
  return [...equal, ...matchExpressions];
}

function meets(labels: Labels, { key, operator, values = [] }: Requirement): boolean {
  const value = labels[key];
  if (operator === 'Exists' || operator === 'DoesNotExist') return (value !== undefined) === (operator === 'Exists');
  return (value !== undefined && values.includes(value)) === (operator === 'In');
}
