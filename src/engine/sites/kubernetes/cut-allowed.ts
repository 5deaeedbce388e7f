// Turns the allowed addresses into rules of a NetworkPolicy, which knows no names.
import net from 'node:net';
import { UsageError } from '../../errors.ts';
import { shellScript } from '../../system/shell-script.ts';
import type { AllowedAddress } from '../cut/cut.ts';
import { type Api, hasStatus } from './api.ts';
import { inNamespace, portsOf } from './cut-policies.ts';
import type { PolicyPeer, PolicyRule } from './objects.ts';
import type { PodHost } from './pod-host.ts';

const SERVICE_NAME = /^([a-z\d-]+)\.([a-z\d-]+)\.svc(?:\.cluster\.local)?\.?$/;

export const API_SERVICE = 'kubernetes.default.svc';

/** @throws {UsageError} If a name leads nowhere. */
export async function draftAllowed(host: PodHost, allowed: readonly AllowedAddress[]): Promise<PolicyRule[]> {
  const { api } = await host.session.workload();
  const draft = async ({ host: name, port }: AllowedAddress): Promise<PolicyRule> => {
    const [, service, namespace] = SERVICE_NAME.exec(name.toLowerCase()) ?? [];
    if (service !== undefined && namespace !== undefined) return draftForService(api, service, namespace, port);
    const isLiteral = net.isIP(name.split('/')[0] ?? '') !== 0;
    return ruleFor((isLiteral ? [name] : await resolve(host, name)).map(blockOf), port);
  };
  return Promise.all(allowed.map(draft));
}

/** A rule without peers would allow everything, so every caller makes sure that there is one. */
function ruleFor(to: readonly PolicyPeer[], port: number | string | null): PolicyRule {
  return port === null ? { to } : { to, ports: portsOf(port) };
}

/** Kubernetes wants the first address of a network. */
function blockOf(address: string): PolicyPeer {
  const [ip = '', bits = net.isIPv6(ip) ? '128' : '32'] = address.split('/');
  if (net.isIPv6(ip)) return { ipBlock: { cidr: `${ip}/${bits}` } };
  const maskAt = (at: number): number => 0xff00 >> Math.min(8, Math.max(0, Number(bits) - 8 * at));
  const first = ip.split('.').map((part, at) => Number(part) & maskAt(at));
  return { ipBlock: { cidr: `${first.join('.')}/${bits}` } };
}

/** A policy sees a connection after the address of a Service was replaced, so it has to name what is behind that. */
async function draftForService(api: Api, name: string, namespace: string, port: number | null): Promise<PolicyRule> {
  const unusable = (reason: string): UsageError =>
    new UsageError(
      `the Service ${namespace}/${name} cannot be allowed, because ${reason}`,
      `Check --allow-address, or give it the addresses and ports that "kubectl -n ${namespace} get endpointslices" shows`,
    );
  const explain = (error: unknown): never => {
    throw hasStatus(error, 403) ? unusable('you may not read it') : error;
  };
  const service = await api.get('services', name, namespace).catch(explain);
  if (service === null) throw unusable('it does not exist');
  const { selector, ports = [] } = service.spec;
  const served = ports.find((each) => each.port === port);
  if (port !== null && served === undefined) throw unusable(`it has no port ${port}`);
  const target = served?.targetPort ?? port;
  if (selector !== undefined)
    return ruleFor([{ namespaceSelector: inNamespace(namespace), podSelector: { matchLabels: selector } }], target);
  // The API server keeps its own addresses in a slice with the name of its Service.
  const slice = await api.get('endpointslices', name, namespace).catch(explain);
  const addresses = slice?.endpoints?.flatMap((endpoint) => endpoint.addresses ?? []) ?? [];
  if (addresses.length === 0) throw unusable('it selects no pods');
  const listed = slice?.ports?.find((each) => each.name === served?.name)?.port;
  return ruleFor(addresses.map(blockOf), port === null ? null : (listed ?? target));
}

async function resolve(host: PodHost, name: string): Promise<string[]> {
  const place = await host.openNetworkPlace();
  const { stdout } = await place.run(shellScript('sites/kubernetes/shell/resolve-name.sh'), [name], {
    asLoginUser: true,
  });
  const addresses = new Set(stdout.split('\n').filter((line) => net.isIP(line) !== 0));
  if (addresses.size > 0) return [...addresses].toSorted();
  throw new UsageError(
    `${name} cannot be allowed, because the pod ${host.name} finds no address for it`,
    'Give --allow-address a full name, an IP address, a network, or a Service as <name>.<namespace>.svc',
  );
}
