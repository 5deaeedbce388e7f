// Every rule by which a command can refuse. `npm run docs` generates docs/refusals.md from it. The rest of the source
// imports only the type `RuleId`, so that no command loads these texts.
import { APPLYING, FENCING, RESTORING } from './applying.ts';
import { REPLAYING, REPOSITORY } from './data.ts';
import { RUNNING } from './hosts.ts';
import { LEADERSHIP, MEMBERSHIP, REQUESTS } from './live.ts';
import { DRILLS, NODES, RUNBOOKS, UPGRADES } from './operations.ts';
import { PLANNING, READING } from './planning.ts';
import { EMBEDDED, ETCD, HASHICORP } from './stores.ts';

export const SECTIONS = [
  READING,
  PLANNING,
  ETCD,
  HASHICORP,
  EMBEDDED,
  APPLYING,
  RUNNING,
  RESTORING,
  REPLAYING,
  REPOSITORY,
  FENCING,
  MEMBERSHIP,
  LEADERSHIP,
  REQUESTS,
  UPGRADES,
  RUNBOOKS,
  DRILLS,
  NODES,
] as const;

type IdsIn<Each> = Each extends { readonly rules: infer Rules } ? keyof Rules : never;

/** The id of a refusal rule. Scripts match on these ids, so an id is never renamed. */
export type RuleId = IdsIn<(typeof SECTIONS)[number]>;
