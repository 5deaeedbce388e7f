import { InspectorError } from '../errors.ts';
import { resultOrError } from '../live/failures.ts';
import type { Product } from '../products/product.ts';
import { ClusterAnswers } from './answers.ts';
import { type Fact, observed, unknown } from './fact.ts';
import { decideWith, describeProduct } from './inquire.ts';
import { decideSituation } from './situation/decide.ts';
import type { Decision } from './situation/decision.ts';
import { type CourseFacts, NO_RUN } from './situation/facts.ts';
import { type ClusterView, findBlindSpot, mayBeLost } from './view.ts';

/** `refusal` is set if the situation is unknown for a reason that would also stop `recover run`. */
export type JudgedSituation = Fact<Decision> & { readonly refusal?: InspectorError };

/** Says what `recover run` would find on these hosts without any flag, for a command that only reports. */
export async function judgeSituation<Server>(
  view: ClusterView<Server>,
  product: Product,
  answers: ClusterAnswers<Server>,
): Promise<JudgedSituation> {
  const blindSpot = findBlindSpot(view);
  if (blindSpot !== undefined && view.hosts.some(({ denial }) => denial === blindSpot))
    return { ...unknown(blindSpot.message), refusal: blindSpot };
  if (blindSpot !== undefined || view.hosts.length === 0) return unknown(blindSpot?.message ?? 'no host answers');
  const facts: CourseFacts = {
    product: describeProduct(product),
    hosts: view.hosts,
    missing: view.failures.filter(mayBeLost),
    workload: view.workload,
    backup: null,
    run: NO_RUN,
    flags: { keep: null, replace: [], selfAddress: null, overrides: [] },
  };
  const decided = await resultOrError(
    decideWith(decideSituation, facts, {
      disk: (about) => answers.disk(about),
      history: (about) => answers.history(about),
      ranking: (about) => answers.ranking(about),
      position: (about) => answers.position(about),
      aheadOfLog: (about) => answers.aheadOfLog(about),
      otherVoters: (about) => answers.otherVoters(about),
      network: (about) => answers.network(about),
      // A report describes the present, so it waits for no election. It also has a check of its own for the hashes.
      leader: async () => false,
      stalled: async () => false,
      states: async () => unknown('they were not asked for'),
      // This adds only to the loss, which a report does not state.
      cutCommands: async () => null,
    }),
  );
  if (decided instanceof InspectorError) return unknown(decided.message);
  const { decision, forecast } = decided;
  // An obstacle to a recovery, such as voters that answer elsewhere, leaves it open whether one is needed.
  const [obstacle] = decision.situation === 'recover' ? forecast.obstacles : [];
  return obstacle === undefined ? observed(decision) : { ...unknown(obstacle.message), refusal: obstacle };
}
