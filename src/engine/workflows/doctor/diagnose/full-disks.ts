// A member whose disk is all but full still serves, and ends at any moment.
import { DISK_FULL } from '../../../model/causes.ts';
import { type DoctorCheck, wrong } from '../../../model/doctor-check.ts';
import type { Verdict } from './diagnose.ts';
import type { HostFindings } from './facts.ts';

const OF_DISK = ['disk-space', 'inodes'];

/** Makes that a failure of the cluster, and its diagnosis unless another fault has to be repaired first. */
export function withFullDisks(
  verdict: Verdict,
  hostFindings: readonly HostFindings[],
): Verdict & { checks: DoctorCheck[] } {
  const full = hostFindings
    .filter(({ member }) => member?.healthy === true)
    .flatMap(({ host, checks }) =>
      checks.filter(({ name, ok }) => ok === false && OF_DISK.includes(name)).map((check) => ({ ...check, host })),
    );
  if (full.length === 0) return { ...verdict, checks: [] };
  const evidence = full.map(({ host, name, detail }) => `${host}: ${name}: ${detail}`);
  const repair = full.map(({ host, fix }) => `On ${host}: ${fix}`).join('. ');
  const servers = [...new Set(full.map(({ host }) => host))];
  const own = { cause: DISK_FULL.id, summary: DISK_FULL.summary, servers, evidence, repair, unconfirmed: [] };
  const check = wrong('disks', `the disk is nearly full on ${servers.join(', ')}`, 'Free space there, or enlarge it');
  return { diagnosis: verdict.diagnosis ?? own, next: verdict.next, checks: [check] };
}
