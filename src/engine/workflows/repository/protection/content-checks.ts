// The checks of `doctor --repo` that say who can read the backups, and what they leave out.
import { type DoctorCheck, good, warning, wrong } from '../../../model/doctor-check.ts';
import { counted } from '../../../model/measure-words.ts';
import { findPresentBackup } from '../attempts/basis.ts';
import { isSealed } from '../encryption-choice.ts';
import type { Catalog } from '../history/types.ts';
import { ACCEPT_OMISSION, describeOmission, type Omission } from '../omission.ts';

/** Plain backups are a warning only in a bucket, and only if nobody has chosen them. */
export function checkEncryption(catalog: Catalog, isBucket: boolean): DoctorCheck {
  const name = 'encryption';
  const records = catalog.backups.filter(({ defect }) => defect !== 'no-object').map(({ record }) => record);
  const present = findPresentBackup(catalog)?.record ?? records[0];
  if (present === undefined) return { name, ok: null, detail: 'no backup is stored, encrypted or not' };
  const plain = records.filter(({ recipients }) => recipients.length === 0);
  if (plain.length === 0 && present.recipients.length > 0) return good(name, 'the backups are encrypted with age');
  const [state, fix] =
    present.recipients.length > 0
      ? [
          `the newest backup is encrypted with age, and ${counted(plain.length, 'other snapshot is', 'other snapshots are')} not encrypted`,
          'This ends when snapshot prune has removed them',
        ]
      : [
          'the backups are not encrypted',
          'Store the next snapshot with --recipient, or with --no-encryption to accept that',
        ];
  if (isSealed(present.product))
    return { name, ok: null, detail: `${state} by this tool, but the server has sealed its data` };
  if (!isBucket) return { name, ok: null, detail: state };
  if (present.isPlainByChoice === true || plain.some(({ isPlainByChoice }) => isPlainByChoice === true))
    return { name, ok: null, detail: `${state}, as --no-encryption has allowed` };
  return warning(name, `${state}, so whoever can read the bucket can read their secrets`, fix);
}

export function checkOmission(omission: Omission | null): DoctorCheck[] {
  if (omission?.what == null) return [];
  const detail = describeOmission(omission);
  return [
    omission.isAccepted
      ? { name: 'coverage', ok: null, detail: `${detail}; that was accepted` }
      : wrong('coverage', detail, ACCEPT_OMISSION),
  ];
}
