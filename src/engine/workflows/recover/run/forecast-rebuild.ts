import path from 'node:path';
import { CLEAR_FORECAST, type Forecast } from '../../../model/forecast.ts';
import { type Course, hostsWith } from './course.ts';
import type { RunOptions } from './options.ts';
import { type HostsPick, planRecovery } from './ranking.ts';
import { describeAlarms, restoreFor } from './rebuild.ts';
import type { RunCase } from './run-case.ts';

/** Makes the plan and throws it away, so that the operator learns of a refusal or a warning before confirming. */
export async function forecastRebuild(
  course: Course,
  pick: HostsPick | null,
  runCase: RunCase,
  options: RunOptions,
): Promise<Forecast> {
  if (pick === null) return CLEAR_FORECAST;
  const warnings: string[] = [];
  const advice = 'Let the run rehearse it with your own server program, from PATH or --binary.';
  if (course.situation === 'recover')
    await planRecovery(pick, options, (server) => {
      warnings.push(`This recovery has not been tested with ${server}. ${advice}`);
    });
  const into = path.join(runCase.directory, 'preview');
  for (const host of hostsWith(course, 'restore'))
    warnings.push(...describeAlarms(await restoreFor(host, course, options, into, false)));
  return { ...CLEAR_FORECAST, warnings };
}
