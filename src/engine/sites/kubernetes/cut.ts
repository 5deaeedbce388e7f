// The cut of a restore drill for a StatefulSet. It is made of NetworkPolicies, and recorded in the tool's ConfigMap,
// which every operator who may recover can read.
import { isDeepStrictEqual } from 'node:util';
import { InspectorError, RefusedError } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { showList } from '../../model/measure-words.ts';
import type { Cut, CutRequest, CutServers } from '../cut/cut.ts';
import { hasStatus, SEE_ROLE, unless } from './api.ts';
import { API_SERVICE, draftAllowed } from './cut-allowed.ts';
import { draftPolicies, findForeignPods, findOpeningPolicies, policyNames } from './cut-policies.ts';
import { probePods } from './cut-probe.ts';
import { Helper } from './helper.ts';
import type { Pod } from './objects.ts';
import { PodHost } from './pod-host.ts';
import { writeOwnConfigMap } from './record.ts';
import { sessionOf } from './transport.ts';
import type { Workload } from './workload.ts';

/** The keys in the `data` of the ConfigMap. Earlier versions read and clear only its `binaryData`. */
const RECORD = 'restore-drill';
const POLICIES = 'restore-drill-policies';
const VERBS = ['list', 'create', 'patch', 'delete'];
/** With this annotation, Multus gives a pod interfaces that no NetworkPolicy covers. */
const MORE_NETWORKS = 'k8s.v1.cni.cncf.io/networks';

export const POD_CUT: Cut = {
  async forecast(servers, request) {
    const { workload, hosts, first } = await open(servers);
    const [pods, allowed] = await Promise.all([
      workload.api.list('pods'),
      resultOrError(draftAllowed(first, request.allowed)),
    ]);
    const obstacles = [findHarm(workload, pods), allowed].filter((each) => each instanceof InspectorError);
    const gap = (await findRefusal(workload)) ?? (await findGap(workload, pods, servers));
    // Pods take seconds to start, which can pass while the drill examines its targets and downloads the backup.
    if (workload.isLeased && gap === null && obstacles.length === 0)
      for (const host of hosts) host.prepareProbe(host === first ? 'with-witness' : 'alone');
    const means = `NetworkPolicies in the namespace ${workload.api.namespace}`;
    return { means, gap, open: request.allowed, obstacles, warnings: warnOfApiServer(workload, request), edits: [] };
  },

  async impose(servers, request, record) {
    const { workload, first } = await open(servers);
    const { api } = workload;
    const [pods, allowed, refusal] = await Promise.all([
      api.list('pods'),
      draftAllowed(first, request.allowed),
      findRefusal(workload),
    ]);
    const harm = findHarm(workload, pods);
    if (harm !== null) throw harm;
    if (refusal !== null) return writeOwnConfigMap(workload, 'data', { [RECORD]: record });
    const policies = draftPolicies(workload.object, allowed);
    await writeOwnConfigMap(workload, 'data', { [RECORD]: record, [POLICIES]: JSON.stringify(policies) });
    const put = async ([name, spec]: [string, object]): Promise<void> => {
      const made = await api.create('networkpolicies', policyOf(name, spec)).catch(unless([409], null));
      if (made === null) await api.patch('networkpolicies', name, { spec: { $patch: 'replace', ...spec } });
    };
    await Promise.all(Object.entries(policies).map(put));
  },

  async probe(servers, { allowed }) {
    const { workload, hosts } = await open(servers);
    const exceptions = [
      'port 53, for DNS',
      'the node of each pod, if the network plugin exempts it',
      ...allowed.map(({ host, port }) => (port === null ? host : `port ${port} of ${host}`)),
    ];
    const findDoubt = async (): Promise<string | null> =>
      (await findRefusal(workload)) ??
      (await findGap(workload, await workload.api.list('pods'), servers)) ??
      probePods(hosts);
    const doubt = await resultOrError(findDoubt());
    if (doubt !== null)
      return { isProven: false, detail: doubt instanceof InspectorError ? doubt.message : doubt, exceptions };
    const nameOf = async (host: PodHost): Promise<string> =>
      (await host.openNetworkPlace()) instanceof Helper ? `a helper pod for ${host.name}` : host.name;
    const detail =
      `${showList(await Promise.all(hosts.map(nameOf)))} reached the port of a witness pod that the NetworkPolicies allow, ` +
      'but not its other open port. No other NetworkPolicy allows more. Other addresses were not tried, and the ' +
      "network plugin's own kinds of policy, such as those of Calico or Cilium, were not read";
    return { isProven: true, detail, exceptions };
  },

  async read(servers) {
    const { workload, hosts } = await open(servers);
    const { record, policies } = await readStored(workload);
    const hasRemains = record !== null || policies !== null;
    const stands = hasRemains && (policies === null || (await areInPlace(workload, policies)));
    return hosts.map(({ name }) => ({ host: name, record, stands, hasRemains }));
  },

  async lift(servers) {
    const { workload } = await open(servers);
    const { api, ownName } = workload;
    const { record, policies } = await readStored(workload);
    if (record === null && policies === null) return;
    await workload.confirmLease();
    const names = policies === null ? [] : policyNames(workload.object);
    await Promise.all(names.map((name) => removePolicy(workload, name)));
    await api.patch('configmaps', ownName, { data: { [RECORD]: null, [POLICIES]: null } });
  },
};

async function open(servers: CutServers): Promise<{ workload: Workload; hosts: PodHost[]; first: PodHost }> {
  const hosts = servers.map(({ host }) => host).filter((host) => host instanceof PodHost);
  return { workload: await sessionOf(hosts).workload(), hosts, first: hosts[0] as PodHost };
}

function policyOf(name: string, spec: object): object {
  return { metadata: { name, labels: { 'app.kubernetes.io/managed-by': 'raft-inspector' } }, spec };
}

/** `policies` is null if none could be made. */
async function readStored({ api, ownName }: Workload): Promise<{ record: string | null; policies: string | null }> {
  const { data = {} } = (await api.get('configmaps', ownName)) ?? {};
  return { record: data[RECORD] ?? null, policies: data[POLICIES] ?? null };
}

/** For an operator who may not read them, they do not count as being there. */
async function areInPlace({ api, object }: Workload, stored: string): Promise<boolean> {
  const wanted = tryParseJson(stored);
  const found = await api.list('networkpolicies').catch(unless([403], []));
  const isInPlace = (name: string): boolean =>
    isRecord(wanted) && found.some((each) => each.metadata.name === name && isDeepStrictEqual(each.spec, wanted[name]));
  return policyNames(object).every(isInPlace);
}

async function removePolicy({ api, name: set, object, ownName }: Workload, name: string): Promise<void> {
  try {
    await api.delete('networkpolicies', name);
  } catch (error) {
    if (!hasStatus(error, 403)) throw error;
    const data = { [RECORD]: null, [POLICIES]: null };
    throw new RefusedError(
      'not-authorized',
      `the NetworkPolicies of a restore drill still cut ${set} off, and you may not delete them`,
      `Have somebody who may run the commands below, or ask for that right; ${SEE_ROLE}`,
      {
        next: [
          api.command('delete', 'networkpolicies', '--ignore-not-found', ...policyNames(object)),
          api.patchCommand('configmap', ownName, { data }),
        ],
      },
    );
  }
}

/** The cut must not be made at all if it would take pods off the network that are no part of the drill. */
function findHarm({ object, name }: Workload, pods: readonly Pod[]): RefusedError | null {
  const foreign = findForeignPods(object, pods);
  if (foreign.length === 0) return null;
  return new RefusedError(
    'pod-blocked',
    `the selector of ${name} also matches ${showList(foreign)}, which the drill would cut off and let the copy reach`,
    'Install the scratch StatefulSet in a namespace of its own, or give it labels of its own',
  );
}

/** Why the policies cannot be made, or null. */
async function findRefusal({ api, object }: Workload): Promise<string | null> {
  const answers = await Promise.all(VERBS.map((verb) => api.may(verb, 'networkpolicies')));
  const missing = VERBS.filter((_, at) => !answers[at]);
  if (missing.length > 0)
    return `you may not ${showList(missing, 'or')} networkpolicies in the namespace ${api.namespace} (${SEE_ROLE})`;
  const drafts = Object.entries(draftPolicies(object, []));
  try {
    const dryRun = ([name, spec]: [string, object]) =>
      api.create('networkpolicies', policyOf(name, spec), true).catch(unless([409], null));
    await Promise.all(drafts.map(dryRun));
    return null;
  } catch (error) {
    if (!hasStatus(error, 400, 403, 422)) throw error;
    return `its NetworkPolicies are not admitted (${error.said})`;
  }
}

/** Why the policies would leave a way open even under a plugin that enforces them, or null. */
async function findGap(workload: Workload, pods: readonly Pod[], [server]: CutServers): Promise<string | null> {
  const { api, name, object, podNames } = workload;
  const servers = podNames.map((each) => {
    const made = workload.podFromTemplate(each);
    return { made, now: pods.find(({ metadata }) => metadata.name === each) ?? made };
  });
  const all = servers.flatMap(({ made, now }) => [made, now]);
  if (all.some(({ spec }) => spec.hostNetwork === true))
    return `the pods of ${name} use the network of their nodes (hostNetwork), to which no NetworkPolicy applies`;
  if (all.some(({ metadata }) => metadata.annotations?.[MORE_NETWORKS] !== undefined))
    return `the pods of ${name} have further networks (${MORE_NETWORKS}), to which no NetworkPolicy applies`;
  const labels = servers.map(({ made, now }) => ({ made: made.metadata.labels ?? {}, now: now.metadata.labels ?? {} }));
  const ownLabels = server?.product.recovery.copy.ownLabels ?? [];
  const opening = findOpeningPolicies(object, labels, await api.list('networkpolicies'), ownLabels);
  if (opening.length === 0) return null;
  return (
    `the pods of ${name} are also selected by the NetworkPolicy ${showList(opening)}, and what that allows stays open ` +
    'until it is deleted'
  );
}

function warnOfApiServer({ name, object }: Workload, { allowed }: CutRequest): string[] {
  const hasToken = object.spec.template.spec.automountServiceAccountToken !== false;
  if (!hasToken || allowed.some(({ host }) => host.startsWith(API_SERVICE))) return [];
  return [
    `The cut also keeps ${name} from the Kubernetes API. If its servers need that to find each other (provider=k8s) ` +
      `or to label their pods (service_registration), add --allow-server-address ${API_SERVICE}:443. The copy can then use ` +
      'every credential for that API which the backup holds.',
  ];
}
