import { type Finding, finding } from './finding.ts';

/** What a recovery or a restore does to the revision of an etcd store that holds Kubernetes data. */
export interface KubernetesFacts {
  /** `unchanged`: it is proven that no write is lost. `may-go-back`: the operator turned the bump off. */
  revision: 'bumped' | 'unchanged' | 'may-go-back';
}

/**
 * API servers and controllers cache what they have read, and keep objects that the recovered store no longer has.
 * @see https://kubernetes.io/docs/tasks/administer-cluster/configure-upgrade-etcd/#restoring-an-etcd-cluster
 */
export const RESTART_KUBERNETES =
  'On every control plane host, restart kube-apiserver, kube-controller-manager and kube-scheduler once etcd serves';

/** The restart step with instructions. */
export function kubernetesSteps({ revision }: KubernetesFacts): string[] {
  return [
    `${RESTART_KUBERNETES}. If they are static pods, move their manifests out of /etc/kubernetes/manifests, ` +
      'wait until the pods have stopped, and move the manifests back',
    ...(revision === 'may-go-back'
      ? [
          'The revision was not raised, so also restart the kubelet on every node and every controller that runs in a pod',
        ]
      : []),
  ];
}

/** The restart step as a finding for scripts, and the warning for `--bump-revision 0`. */
export function kubernetesFindings(facts: KubernetesFacts | undefined): Finding[] {
  if (facts === undefined) return [];
  const restart = finding('restart-kubernetes', 'info', 'this is Kubernetes data', {
    fix: kubernetesSteps(facts).join('. '),
  });
  if (facts.revision !== 'may-go-back') return [restart];
  const message =
    'this is Kubernetes data, and with --bump-revision 0 its revision may go back: ' +
    'API servers and controllers would then serve stale objects and miss changes without any error';
  return [finding('revision-may-go-back', 'warn', message, { fix: 'Leave out --bump-revision 0' }), restart];
}
