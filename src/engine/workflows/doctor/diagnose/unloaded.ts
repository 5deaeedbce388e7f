// A server that has not loaded its renewed certificate may be a healthy member, and still fail every client.
import * as causes from '../../../model/causes.ts';
import { type Command, formatCommand } from '../../../model/command.ts';
import { type DoctorCheck, warning, wrong } from '../../../model/doctor-check.ts';
import { showList } from '../../../model/measure-words.ts';
import type { Diagnosis } from '../../../model/troubles.ts';
import type { Verdict } from './diagnose.ts';
import type { HostFindings } from './facts.ts';
import { leftoversOf } from './server-fault.ts';
import type { Product } from '../../../products/product.ts';

const { CERTIFICATE_NOT_LOADED } = causes;
/** What a certificate that is not accepted looks like from elsewhere. */
const CONSEQUENCES = [
  CERTIFICATE_NOT_LOADED,
  causes.CERTIFICATE_EXPIRED,
  causes.CERTIFICATE_WRONG,
  causes.CREDENTIALS_REFUSED,
  causes.MEMBER_DOWN,
  causes.NO_ANSWER,
  causes.NO_LEADER,
  causes.UNREACHABLE,
].map(({ id }) => id);

const RELOAD =
  'Reload it with SIGHUP, which neither stops nor seals it. If it still presents the old one, its settings have ' +
  'named another file since its start, and it needs a restart';

const STRANDED =
  'Only a restart loads an authority. If the members use it between them too, a restarted one is refused until a ' +
  'majority has been restarted, and writes pause meanwhile. To avoid that, put the old certificates back, keep both ' +
  'authorities in the file, restart the servers one at a time, and only then install the new certificates';

interface Unloaded {
  readonly findings: HostFindings;
  readonly check: DoctorCheck;
}

function listUnloaded(hostFindings: readonly HostFindings[]): Unloaded[] {
  return hostFindings.flatMap((findings) =>
    findings.checks.filter(({ isUnloaded }) => isUnloaded === true).map((check) => ({ findings, check })),
  );
}

function hostsOf(all: readonly Unloaded[]): string[] {
  return [...new Set(all.map(({ findings }) => findings.host))];
}

/** A reload does no harm, so it is printed beside any other repair. It is the diagnosis once the old one is refused. */
export function withUnloaded(
  verdict: Verdict,
  hostFindings: readonly HostFindings[],
  cluster: { readonly voters: number; readonly product: Product },
): Verdict {
  const all = listUnloaded(hostFindings);
  const lines = new Set(all.flatMap(({ check }) => (check.fixCommand ? formatCommand(check.fixCommand) : [])));
  const reload: Command[] = lines.size === 0 ? [] : [{ line: [...lines].join(' && ') }];
  const failed = all.filter(({ check }) => check.ok === false);
  if (failed.length === 0 || !isExplained(verdict.diagnosis, hostFindings))
    return { ...verdict, next: [...verdict.next, ...reload] };
  const restarts = failed.filter(({ check }) => check.fixCommand === undefined);
  const isStranded =
    cluster.product.health.issuesPeerCertificates !== true &&
    restarts.some(({ findings }) => findings.restart !== null) &&
    hostsOf(restarts).length * 2 > hostFindings.length;
  const repairs = new Set(failed.map(({ check }) => (check.fixCommand ? RELOAD : isStranded ? STRANDED : check.fix)));
  const diagnosis = {
    cause: CERTIFICATE_NOT_LOADED.id,
    summary: CERTIFICATE_NOT_LOADED.summary,
    servers: hostsOf(failed),
    evidence: failed.map(({ findings, check }) => `${findings.host}: ${check.detail}`),
    repair: `${[...repairs].join('. ')}. Then run doctor again`,
    unconfirmed: [],
  };
  return { diagnosis, next: [...reload, ...(isStranded ? [] : restartOne(restarts, hostFindings, cluster.voters))] };
}

/** A file that is itself at fault comes first, and so does a fault that was seen to have another reason. */
function isExplained(diagnosis: Diagnosis | null, hostFindings: readonly HostFindings[]): boolean {
  if (diagnosis === null || diagnosis.cause === CERTIFICATE_NOT_LOADED.id) return true;
  const hasBadFile = ({ host, checks }: HostFindings): boolean =>
    diagnosis.servers.includes(host) &&
    checks.some(({ name, ok, isUnloaded }) => ok === false && name.endsWith('certificate') && isUnloaded !== true);
  return (
    !hostFindings.some(hasBadFile) && (CONSEQUENCES.includes(diagnosis.cause) || diagnosis.isReasonUnknown === true)
  );
}

/** The restart of one follower, and only while all other voters are seen to run. */
function restartOne(restarts: readonly Unloaded[], hostFindings: readonly HostFindings[], voters: number): Command[] {
  const leads = ({ member, server }: HostFindings): number =>
    Number(member?.isLeader ?? server?.state?.isLeader ?? false);
  const [first] = restarts.map(({ findings }) => findings).toSorted((a, b) => leads(a) - leads(b));
  const isUp = ({ member, server }: HostFindings): boolean =>
    member?.healthy ?? ['serving', 'denied', 'untrusted'].includes(server?.state?.state ?? '');
  const isSpared =
    voters >= 3 && hostFindings.length >= voters && hostFindings.every((each) => each === first || isUp(each));
  return first?.restart != null && isSpared && leftoversOf(first).length === 0 ? [first.restart] : [];
}

/** The check of the cluster sees only what the servers present, and would advise renewing it once more. */
export function correctCertificates(
  checks: readonly DoctorCheck[],
  hostFindings: readonly HostFindings[],
): readonly DoctorCheck[] {
  const name = 'certificates';
  const all = listUnloaded(hostFindings);
  if (all.length === 0) return checks;
  const own = checks.find((check) => check.name === name);
  const judge = own?.ok === false || all.some(({ check }) => check.ok === false) ? wrong : warning;
  const detail = [
    `renewed on disk, but not loaded on ${showList(hostsOf(all))}`,
    ...(own?.fix === undefined ? [] : [own.detail]),
  ].join('; ');
  const corrected = judge(name, detail, 'Let those servers load their files, as the checks of their hosts say');
  return own === undefined ? [...checks, corrected] : checks.map((check) => (check === own ? corrected : check));
}
