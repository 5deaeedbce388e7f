import { OtherPasswordError, RefusedError } from '../../errors.ts';
import type { MissingCredentials } from '../../live/client-conventions.ts';
import { type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { asSentence } from '../../model/measure-words.ts';
import { provenCluster } from '../view.ts';
import { type Decision, hostsWith, names } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import type { About, Question } from './facts.ts';
import { findMember } from './members.ts';

const CHANGES = { start: 'restart', recover: 'first', restore: 'first', rejoin: 'join', join: 'join' } as const;

/** Collects everything that would make the steps of a decision fail, and the edits that they will make. */
export function forecastDecision(notes: Deliberation, decision: Decision): Forecast {
  const { inquiry } = notes;
  if (notes.facts.installer !== undefined) return mergeForecasts([{ obstacles: notes.obstacles }]);
  const [joins] = hostsWith(decision, 'keep');
  const isRebuilt = notes.facts.run.rebuild !== null || hostsWith(decision, 'recover', 'restore').length > 0;
  const cluster = { ...(joins !== undefined && { joins }), ...(isRebuilt && { isRebuilt }) };
  const servers = decision.hosts.flatMap(({ host, action }): About<'server'>[] =>
    action === 'keep' ? [] : [{ host, change: CHANGES[action], ...cluster }],
  );
  // Starting servers harms nothing, and is of use even if this machine cannot check the result.
  const changed = servers.some(({ change }) => change !== 'restart') ? servers : [];
  const connections = changed.filter(({ host }) => !hasAnswered(notes, host)).map(({ host }) => ({ host }));
  const logins = changed.length === 0 ? [] : whoseCredentials(notes, decision);
  // A plan cannot be made while the source has no address or no id.
  const rebuilds = changed.length === 0 || notes.obstacles.length > 0 ? [] : [{ decision }];
  inquiry.require([
    ...servers.map((about): Question => ({ kind: 'server', about })),
    ...connections.map((about): Question => ({ kind: 'connection', about })),
    ...logins.map((about): Question => ({ kind: 'credentials', about })),
    ...rebuilds.map((about): Question => ({ kind: 'rebuild', about })),
  ]);
  const forecast = mergeForecasts([
    ...inquiry.askAll('server', servers),
    { obstacles: notes.obstacles },
    ...inquiry.askAll('rebuild', rebuilds),
    { obstacles: inquiry.askAll('connection', connections).filter((barrier) => barrier !== null) },
    ...inquiry
      .askAll('credentials', logins)
      .map((missing) => (missing === null ? {} : judgeCredentials(notes, missing))),
  ]);
  // The other cluster may be the old one, of which another obstacle says more.
  const rank = (error: Error): number => Number(error instanceof RefusedError && error.rule === 'joins-other-cluster');
  return { ...forecast, obstacles: forecast.obstacles.toSorted((a, b) => rank(a) - rank(b)) };
}

/** A server that has answered has shown that it can be reached. */
function hasAnswered({ hosts }: Deliberation, host: string): boolean {
  const state = hosts.find(({ name }) => name === host)?.state?.state ?? 'silent';
  return state !== 'closed' && state !== 'silent';
}

/** A cluster that does not serve yet will ask for the credentials that its data asks for. */
function whoseCredentials({ hosts, facts }: Deliberation, decision: Decision): About<'credentials'>[] {
  const kept = hosts.filter(({ name }) => hostsWith(decision, 'keep').includes(name));
  const [serving] = kept;
  const list = serving && provenCluster(serving)?.list;
  if (serving !== undefined && list !== undefined) {
    const staying = hosts.filter(({ name }) => hostsWith(decision, 'keep', 'start').includes(name));
    const removesMembers = list.members.some((member) => !staying.some((host) => findMember(list, host) === member));
    return [{ host: serving.name, data: 'live', removesMembers }];
  }
  const [restored] = hostsWith(decision, 'restore');
  if (restored !== undefined && facts.backup !== null)
    return [{ host: restored, data: 'backup', removesMembers: false, rival: decision.rival }];
  const host = hostsWith(decision, 'recover', 'start').find((name) => decision.ranked?.includes(name));
  return host === undefined ? [] : [{ host, data: 'disk', removesMembers: false }];
}

function judgeCredentials(
  notes: Deliberation,
  { reason, hint, isCertain, isOtherPassword }: MissingCredentials,
): Partial<Forecast> {
  if (!isCertain || notes.isOverridden('not-authorized'))
    return { warnings: [`${asSentence(reason, names(notes.hosts))} ${hint}.`] };
  const ways = `${hint}. To go as far as possible without that, add --override not-authorized`;
  const Refusal = isOtherPassword === true ? OtherPasswordError : RefusedError;
  return { obstacles: [new Refusal('not-authorized', reason, ways)] };
}
