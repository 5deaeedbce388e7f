import { type RecoveryPlan, shortPlanId } from '../../../model/plan.ts';
import { checkOthersAreDown } from '../apply/preflight.ts';
import type { Steps } from './steps.ts';
import type { SurveyedHost } from './survey.ts';

/** @throws {RefusedError} `others-alive`, `others-unidentified`. */
export async function checkOthers(plan: RecoveryPlan, source: SurveyedHost, steps: Steps, stage: 'before' | 'begun') {
  const { access, overrides = [] } = steps.options;
  const askOthers = await access.askOthersFrom(source.server);
  const world = { askOthers, readClientAddresses: () => Promise.resolve(new Map()) };
  const job = { plan, dataDir: source.server.data.dataDir, shortId: shortPlanId(plan), lifted: new Set(overrides) };
  await checkOthersAreDown({ ...job, world }, stage);
}
