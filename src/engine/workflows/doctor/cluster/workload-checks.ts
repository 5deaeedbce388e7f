// The checks of a cluster that its orchestrator answers.
import type { ListedMember } from '../../../cluster/identify.ts';
import { describeShortfall, describeUnready, findShortfall, hasReadyPod } from '../../../cluster/workload.ts';
import * as causes from '../../../model/causes.ts';
import { causedBy, type DoctorCheck, good, notKnown, warning, wrong } from '../../../model/doctor-check.ts';
import { counted, showList } from '../../../model/measure-words.ts';
import type { WorkloadState } from '../../../model/workload.ts';

/** @param voters Empty if neither the servers nor their disks show them. */
export function checkWorkload(workload: WorkloadState, voters: readonly ListedMember[]): DoctorCheck[] {
  return [checkReplicas(workload, voters), checkPods(workload), checkServices(workload)];
}

function checkReplicas(workload: WorkloadState, voters: readonly ListedMember[]): DoctorCheck {
  const name = 'replicas';
  const { pods, leftClaims } = workload;
  const shortfall = findShortfall(workload, voters);
  // Voters without a claim have lost their data, or run outside of the workload.
  if (shortfall !== null && (shortfall.claims.length > 0 || leftClaims === null)) {
    const detail = describeShortfall(workload, shortfall);
    return causedBy(causes.SCALED_DOWN, warning(name, detail, workload.scaleTo(shortfall.replicas)));
  }
  if (voters.length === 0) return notKnown(name, 'nothing shows how many voters the cluster has');
  const detail = `${counted(pods.length, 'replica')} for ${counted(voters.length, 'voter')}`;
  if (leftClaims === null || leftClaims.length === 0) return good(name, detail);
  return warning(
    name,
    `${detail}, and ${showList(leftClaims.map(({ claim }) => claim))} ${leftClaims.length === 1 ? 'is' : 'are'} left over`,
    'A larger scale would start a pod on that old data. Delete such a claim first, if you are sure that the data is not needed',
  );
}

function checkPods(workload: WorkloadState): DoctorCheck {
  const name = 'pods';
  const unready = workload.pods.filter(({ standing }) => standing !== 'ready');
  if (unready.length === 0) return good(name, `${workload.pods.length} of ${workload.pods.length} are ready`);
  if (!hasReadyPod(workload))
    return causedBy(
      causes.PODS_UNREADY,
      wrong(name, `none is ready. ${describeUnready(unready)}`, causes.PODS_UNREADY.repair),
    );
  const isLost = unready.some(({ standing }) => standing === 'node-lost');
  const fix = isLost
    ? causes.NODE_LOST.repair
    : 'Clients are sent only to the other pods. Correct what Kubernetes reports';
  return warning(name, `${unready.length} of ${workload.pods.length} not ready. ${describeUnready(unready)}`, fix);
}

function checkServices({ services }: WorkloadState): DoctorCheck {
  const name = 'services';
  if (services === null) return notKnown(name, 'you may not list services and endpointslices');
  const empty = services.filter(({ readyEndpoints }) => readyEndpoints === 0).map((service) => service.name);
  if (empty.length === 0)
    return good(
      name,
      services.map((each) => `${each.name} has ${each.readyEndpoints}`).join(', ') || 'none selects the pods',
    );
  return warning(
    name,
    `${showList(empty)} ${empty.length === 1 ? 'has' : 'have'} no ready endpoint`,
    'If clients use such a Service, compare its selector with the labels of the ready pods',
  );
}
