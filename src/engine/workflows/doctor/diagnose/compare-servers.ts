// Finds the faults that show only when the servers are compared with each other.
import { SETTINGS_DIFFER, WRONG_IDENTITY } from '../../../model/causes.ts';
import type { Fault, Patient } from './facts.ts';

const NEW_ID =
  'Give it an id of its own. If its settings name the id, change it there first. Then add it as a new member';

/** @param own A server that does not serve. */
export function findConflict(own: Patient, all: readonly Patient[]): Fault | null {
  const others = all.filter((other) => other !== own);
  const twin = others.find(({ id, server }) => id != null && id === own.id && server?.state?.state === 'serving');
  if (twin !== undefined)
    return {
      cause: WRONG_IDENTITY,
      evidence: [`it has the id ${own.id}, under which ${twin.host} serves`],
      repair: NEW_ID,
    };
  // Servers with data are the measure, because an empty one may only have the defaults of its package.
  const members = others.filter(({ isBlank, cluster }) => !isBlank && cluster !== undefined);
  const peers = members.length > 0 ? members : others.filter(({ cluster }) => cluster !== undefined);
  const [other] = peers;
  if (!own.isBlank || other === undefined || peers.some(({ cluster }) => cluster === own.cluster)) return null;
  return {
    cause: SETTINGS_DIFFER,
    evidence: [`its settings give ${own.cluster}, but those of ${other.host} give ${other.cluster}`],
  };
}
