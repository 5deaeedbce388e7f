// A StatefulSet cannot stop one pod, and scaling it down would change its spec, may delete claims, and cannot leave
// only its last pod running. So a server is stopped by giving its container, in the pod alone, an image name that is not
// valid. The kubelet ends the container and cannot start it, the controller sees nothing to correct, and the pod keeps
// its node, its address and its volumes. The pod itself shows that it is stopped, and deleting it starts it again.
import { randomBytes } from 'node:crypto';
import { type Pod, STATE, statusOf } from './objects.ts';

/** Its first part names one stop. The second changes while that stop is awaited. */
const STOP_MARK = /(#stopped-by-raft-inspector-\w+)-\w+$/;

/** The annotation has this value for a moment during a start, because any change makes the kubelet look at the pod. */
export const NUDGED = 'starting';

export type ImageChange = (image: string) => string;

export function withoutStopMark(image: string): string {
  return image.replace(STOP_MARK, '');
}

/** The kubelet tries each new name at once. It reports a name that it has tried twice only as a crash loop. */
export function withStopMark(image: string): string {
  const random = (): string => randomBytes(3).toString('hex');
  const stop = STOP_MARK.exec(image)?.[1] ?? `#stopped-by-raft-inspector-${random()}`;
  return `${withoutStopMark(image)}${stop}-${random()}`;
}

function imageOf({ spec }: Pod, container: string): string {
  return spec.containers.find(({ name }) => name === container)?.image ?? '';
}

/** The name of the stop with which the image of a container is marked. */
export function stopOf(pod: Pod, container: string): string | undefined {
  return STOP_MARK.exec(imageOf(pod, container))?.[1];
}

export function imagePatch(pod: Pod, container: string, change: ImageChange) {
  return { spec: { containers: [{ name: container, image: change(imageOf(pod, container)) }] } };
}

export function withImage(pod: Pod, container: string, change: ImageChange): Pod {
  const containers = pod.spec.containers.map((each) =>
    each.name === container ? { ...each, image: change(each.image) } : each,
  );
  return { ...pod, spec: { ...pod.spec, containers } };
}

export function isMarkedStopped({ metadata }: Pod): boolean {
  const state = metadata.annotations?.[STATE];
  return state !== undefined && state !== NUDGED;
}

/** Once the kubelet has confirmed a stop, the annotation names it. */
export function isStopped(pod: Pod | null, container: string): boolean {
  if (pod === null || pod.metadata.deletionTimestamp !== undefined) return false;
  const stop = stopOf(pod, container);
  const isRunning = statusOf(pod, container)?.state?.running !== undefined;
  return stop !== undefined && pod.metadata.annotations?.[STATE] === stop && !isRunning;
}
