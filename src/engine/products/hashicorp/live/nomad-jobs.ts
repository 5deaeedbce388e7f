// Turns a job as Nomad shows it into what its owner has submitted.
import { type ExactJson, type ExactJsonObject, isJsonObject, writeExactJson } from '../../../formats/json/exact.ts';

/** The servers set these. Without a region, a job goes to the one that is asked, and not to the one of its backup. */
const SET_BY_SERVERS = [
  'Region',
  'Status',
  'StatusDescription',
  'Stable',
  'Version',
  'VersionTag',
  'SubmitTime',
  'CreateIndex',
  'ModifyIndex',
  'JobModifyIndex',
  'NomadTokenID',
];
const SET_IN_POLICIES = ['ID', 'CreateIndex', 'ModifyIndex'];

/** Equal for a job and for the same job after it was registered again. */
export function toSpecification(job: ExactJsonObject): Buffer {
  const groups = mapObjects(job['TaskGroups'], (group) => ({
    ...group,
    ...(isJsonObject(group['Scaling']) && { Scaling: without(group['Scaling'], SET_IN_POLICIES) }),
  }));
  return Buffer.from(writeExactJson({ ...without(job, SET_BY_SERVERS), TaskGroups: groups }));
}

/** What the registration of a job sets off. It completes "the job web ". */
export function describeEffect(job: ExactJsonObject, isNew: boolean): string {
  if (job['Stop'] === true) return `is stopped in that version, so ${isNew ? 'nothing' : 'none of its tasks'} will run`;
  if (isJsonObject(job['Periodic'])) return 'will be scheduled at its periodic times';
  if (isJsonObject(job['ParameterizedJob'])) return 'will be scheduled whenever it is dispatched';
  if (!isNew) return 'will be scheduled, which may replace its running tasks';
  const isBatch = job['Type'] === 'batch' || job['Type'] === 'sysbatch';
  return `will be scheduled, and its tasks will ${isBatch ? 'run again, even if they had finished' : 'start'}`;
}

/** What the purge of a job sets off. It completes "the job web ". */
export function describePurge(job: ExactJsonObject | null): string {
  const launches = isJsonObject(job?.['Periodic']) || isJsonObject(job?.['ParameterizedJob']);
  return `will be purged, ${launches ? 'but the jobs that it has launched go on' : 'which stops its tasks'}`;
}

function mapObjects(list: ExactJson | undefined, change: (each: ExactJsonObject) => ExactJsonObject): ExactJson {
  return Array.isArray(list) ? list.map((each) => (isJsonObject(each) ? change(each) : each)) : null;
}

function without(object: ExactJsonObject, names: readonly string[]): ExactJsonObject {
  return Object.fromEntries(Object.entries(object).filter(([name]) => !names.includes(name)));
}
