import path from 'node:path';
import { z } from 'zod';
import type { Donor, SalvageInputs, SalvageTarget, SourceDirectory } from '../../../disk/recovery-target.ts';
import { donorSchema } from '../../../disk/target-kit.ts';
import { RefusedError, UsageError } from '../../../errors.ts';
import { writeFreshBolt } from '../../../formats/bbolt/write/fresh-file.ts';
import { makeBcrypt } from '../../../formats/bcrypt.ts';
import { canonicalDigest } from '../../../model/evidence.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { Hopeless, Salvage } from '../../../model/salvage.ts';
import { pathExists } from '../../../system/permission.ts';
import { decodeAlarms } from '../disk/db/schema.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { etcdReader, readParts } from '../disk/reader.ts';
import { checkEtcd } from '../recover/check.ts';
import { isHousekeeping, sourceChangedError } from '../recover/outcome.ts';
import { rebuildSchema } from '../recover/parameters.ts';
import { buildRebuild, draftRebuild } from '../recover/rebuild.ts';
import { type GivenBase, needsSalvage } from '../recover/rebuild-base.ts';
import { encodeUser } from '../users.ts';
import { Salvager } from './choose.ts';
import { describeMember, isSalvageable, listChanged } from './member.ts';
import { describeSalvage, holdsKubernetesRows } from './report.ts';
import { listBuckets, type SalvagedDb } from './salvaged-db.ts';

/** The parameters of `etcd-salvage`: those of a rebuild, and what makes its db. */
const salvageSchema = rebuildSchema.extend({
  salvage: z.strictObject({
    donors: z.array(donorSchema).max(100),
    /** The revisions whose rows differ from the log. Only a reading of the whole db finds them. */
    changed: z.array(z.int()).max(200_000).nullable(),
    /** Names the search. One that gives other results needs another name. */
    logUse: z.literal('all-stretches'),
    /** The build repeats the search, and has to arrive at this digest. */
    digest: z.string().length(64),
    /** The user who replaces the lost administrators, with a bcrypt hash. */
    administrator: z.strictObject({ name: z.string().max(4096), hash: z.string().max(100) }).nullable(),
  }),
});

/** What is kept of a search, once its files are closed. */
interface Found {
  readonly salvage: Salvage | Hopeless;
  readonly base: GivenBase;
  readonly parts: MemberParts;
  readonly donors: readonly Donor[];
  readonly changed: readonly number[] | null;
  readonly digest: string;
  readonly lacksAdministrator: boolean;
  /** Whether the db has the writes of entries that no server is known to have applied. */
  readonly isAheadOfServer: boolean;
}

/** Writes a new db from what is left of the old one, and a new log and snapshot around it as a rebuild does. */
export const etcdSalvageTarget: SalvageTarget = {
  isHousekeeping,
  serves: isSalvageable,
  isOptional: (source) => !needsSalvage(source),
  examine: async (source, inputs) => search(source, inputs).salvage,

  async draft(source, decision) {
    const { salvage: inputs = { donors: [], login: null } } = decision;
    const { salvage, base, parts, donors, changed, digest, lacksAdministrator, isAheadOfServer } = search(
      source,
      inputs,
    );
    if (salvage.result === 'hopeless') throw new RefusedError('db-unusable', salvage.reason, 'Restore a backup');
    if (isAheadOfServer && decision.keepTo < base.applied)
      throw new UsageError(
        `the salvage applies the entries up to ${base.applied} itself, and cannot drop those after ${decision.keepTo}`,
        'Leave out --in-doubt drop',
      );
    // Only a new cluster id keeps the other members from counting on data that may differ from theirs.
    const isAlone = source.reading.configurations.every(({ voters, learners }) => voters.length + learners.length <= 1);
    const newClusterId = isAlone ? decision.newClusterId : 'new';
    const draft = draftRebuild(source, parts, { ...decision, newClusterId }, null, base);
    const { login } = inputs;
    const administrator = lacksAdministrator && login ? { name: login.name, hash: makeBcrypt(login.password) } : null;
    const parameters = {
      ...draft.parameters,
      salvage: { donors, changed, logUse: 'all-stretches', digest, administrator },
    };
    return { ...draft, kind: 'etcd-salvage', parameters };
  },

  async build(request) {
    const { salvage: planned, ...parameters } = salvageSchema.parse(request.parameters);
    const reading = etcdReader.read(request.dataDir, { depth: 'log' });
    const parts = readParts(request.dataDir, { depth: 'log' });
    const missing = planned.donors.find((donor) => !pathExists(donor.path));
    if (missing !== undefined) throw sourceChangedError(missing.path, 0, 'the salvage needs it, and it is gone');
    using salvager = new Salvager(describeMember(reading, parts, planned.changed), planned.donors);
    const db = salvager.choose();
    if (digestOf(db, salvager) !== planned.digest)
      throw sourceChangedError(parameters.db, 0, 'the salvage no longer gives the result that was planned');
    if (planned.administrator !== null) {
      const record = encodeUser({ ...planned.administrator, roles: ['root'] });
      db.buckets.get('authUsers')?.set(Buffer.from(planned.administrator.name).toString('latin1'), record);
    }
    const writeDb = (file: string): void => void writeFreshBolt(file, listBuckets(db), { freelist: 'none' });
    await buildRebuild({ ...request, parameters }, { reading, writeDb });
  },

  async check(directory, outcome, parameters) {
    const { bump, db } = salvageSchema.parse(parameters);
    return checkEtcd(directory, outcome, bump, db);
  },
};

/** One reading stands for one state of the files, and a command asks several times. */
const searched = new WeakMap<MemberReading, { readonly inputs: string; readonly found: Found }>();

function search({ dataDir, reading }: SourceDirectory, { donors, login }: SalvageInputs): Found {
  const inputs = JSON.stringify([donors, login?.name]);
  const known = searched.get(reading);
  if (known?.inputs === inputs) return known.found;
  const read = readParts(dataDir, { depth: 'log' });
  const changed = listChanged(reading, () => readParts(dataDir, {}));
  using salvager = new Salvager(describeMember(reading, read, changed), donors);
  const db = salvager.choose();
  const found: Found = {
    salvage: judge(db, salvager, login),
    base: toBase(db, read.directory.db?.name ?? path.posix.join(read.directory.snapPrefix, 'db')),
    parts: { ...read, across: null, log: { ...read.log, survey: salvager.log.survey } },
    donors: salvager.hasOpenedDonors ? donors : [],
    changed,
    digest: digestOf(db, salvager),
    lacksAdministrator: db.lacksAdministrator,
    isAheadOfServer: db.advanced !== undefined || (db.label === null && salvager.log.last > 0),
  };
  searched.set(reading, { inputs, found });
  return found;
}

function judge(db: SalvagedDb, { log }: Salvager, login: SalvageInputs['login']): Salvage | Hopeless {
  const salvage = describeSalvage(db, log);
  if (salvage.result === 'partial' && db.history.rows().next().done === true)
    return { result: 'hopeless', reason: 'neither its db nor its log holds a key that can be read' };
  if (!db.lacksAdministrator) return salvage;
  if (login === null || login.password === '')
    return {
      result: 'hopeless',
      reason:
        'authentication is on or may be, and every user with the root role is lost. To create one, set ' +
        'ETCDCTL_USER=root:<new password>',
    };
  const created = `No user with the root role is left, so ${login.name} gets that role and your password. The plan holds its hash.`;
  return { ...salvage, losses: [...salvage.losses, created] };
}

function toBase({ applied, history, compacted, buckets }: SalvagedDb, name: string): GivenBase {
  const rows = (bucket: string) => buckets.get(bucket) ?? new Map<string, Buffer>();
  const term = rows('meta').get('term');
  return {
    db: name,
    applied,
    isKubernetes: holdsKubernetesRows(history),
    content: {
      revision: history.lastRevision(),
      compactRevision: compacted === 0 ? -1 : compacted,
      term: term?.length === 8 ? Number(term.readBigUInt64BE()) : null,
      clusterVersion: rows('cluster').get('clusterVersion')?.toString() ?? null,
      alarms: decodeAlarms(rows('alarm').keys()),
    },
  };
}

/** It covers the sentences of the report, so a change to their wording would make stored plans fail. */
function digestOf(db: SalvagedDb, { log }: Salvager): string {
  return canonicalDigest({ ...describeSalvage(db, log), applied: db.applied, revision: db.history.lastRevision() });
}
