import { type ProcessEnd, signalOfExitCode } from '../../model/process-end.ts';
import { type Pod, statusOf } from './objects.ts';
import { parseQuantity } from './quantity.ts';
import { stopOf } from './stop-mark.ts';

/** How the last process of a container has ended. Null if its successor is ready, or this tool has stopped it. */
export function endInPod(pod: Pod | null, container: string): ProcessEnd | null {
  const { state, lastState, ready } = statusOf(pod, container) ?? {};
  const { exitCode = 0, reason } = state?.terminated ?? lastState?.terminated ?? {};
  if (pod === null || ready === true || exitCode === 0 || stopOf(pod, container) !== undefined) return null;
  const limit = pod.spec.containers.find(({ name }) => name === container)?.resources?.limits?.memory;
  return {
    exitCode,
    signal: signalOfExitCode(exitCode),
    isOutOfMemory: reason === 'OOMKilled',
    memoryLimitBytes: parseQuantity(limit),
  };
}
