import { type MemberList, nameOf } from '../../../live/member-list.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../check.ts';
import { type ClusterFacts, inWords } from './facts.ts';
import type { Vitals } from './vitals.ts';
import { commandText, helpText } from '../../../model/command.ts';

const DAY_MS = 86_400_000;
const SOON_DAYS = 30;
/** Times of day come in whole seconds. */
const CLOCKS_APART_MS = 2000;
/** etcd counts in steps of 8, 16, 32 ms, and advises 10. */
const SLOW_SYNC_MS = 16;

/** What elections and writes hang on: connections, disks, clocks and certificates, as far as they are seen from here. */
export function conditionChecks(facts: ClusterFacts): DoctorCheck[] {
  const { vitals, last } = facts;
  return [
    ...(vitals.length === 0 ? [] : [linkCheck(vitals, last), syncCheck(vitals, last), ...fileCheck(vitals, last)]),
    ...clockCheck(vitals, last),
    ...certificateCheck(facts),
  ];
}

/** A member that is down is no news here; two that are up and do not reach each other are. */
function linkCheck(vitals: readonly Vitals[], list: MemberList): DoctorCheck {
  const name = 'links';
  const isUp = (id: string): boolean => vitals.some(({ member }) => member === id);
  const cut = vitals.flatMap(({ member, cutOff }) =>
    cutOff.filter(isUp).map((other) => `${nameOf(list, member)} does not reach ${nameOf(list, other)}`),
  );
  if (cut.length === 0)
    return good(name, vitals.length === 1 ? 'one member answers' : 'the members that answer reach each other');
  const detail = `${cut.join(', ')}, though they are up`;
  const fix = 'Check the network, firewalls and peer certificates between their peer addresses';
  return list.leader === null ? wrong(name, detail, fix) : warning(name, detail, fix);
}

function syncCheck(vitals: readonly Vitals[], list: MemberList): DoctorCheck {
  const name = 'fsync';
  const known = vitals.flatMap(({ member, syncMs }) => (syncMs === null ? [] : [{ member, syncMs }]));
  if (known.length === 0) return notKnown(name, 'too few writes since the members started');
  const shown = (ms: number): string => (ms === Infinity ? 'more than 8 s' : `${Math.round(ms)} ms`);
  const slow = known.filter(({ syncMs }) => syncMs > SLOW_SYNC_MS);
  return slow.length === 0
    ? good(name, `99 % of writes within ${shown(Math.max(...known.map(({ syncMs }) => syncMs)))} on every member`)
    : warning(
        name,
        `99 % of writes within ${inWords(slow.map(({ member, syncMs }) => `${shown(syncMs)} on ${nameOf(list, member)}`))}; ` +
          'etcd wants 10 ms',
        `A slow disk delays heartbeats and elections. Measure it there: ${commandText('doctor host')}`,
      );
}

function fileCheck(vitals: readonly Vitals[], list: MemberList): DoctorCheck[] {
  const full = vitals.filter(({ openFiles, maxFiles }) => maxFiles !== null && (openFiles ?? 0) > 0.8 * maxFiles);
  return full.map(({ member, openFiles, maxFiles }) =>
    warning(
      'open-files',
      `${nameOf(list, member)} has ${openFiles} of ${maxFiles} files and connections open`,
      'Raise LimitNOFILE in its unit, and look for clients that do not close their connections',
    ),
  );
}

function clockCheck(vitals: readonly Vitals[], list: MemberList): DoctorCheck[] {
  const name = 'clocks';
  const sorted = vitals
    .flatMap(({ member, aheadMs }) => (aheadMs === null ? [] : [{ member, aheadMs }]))
    .toSorted((a, b) => a.aheadMs - b.aheadMs);
  const [slowest, fastest] = [sorted[0], sorted.at(-1)];
  if (slowest === undefined || fastest === undefined) return [];
  const apartMs = fastest.aheadMs - slowest.aheadMs;
  const seconds = (ms: number): string => `${Math.round(Math.abs(ms) / 1000)} s`;
  const fix = 'Leases and certificates go by the clock. Synchronise it: timedatectl set-ntp true, or start chronyd';
  if (apartMs > CLOCKS_APART_MS)
    return [
      warning(
        name,
        `${nameOf(list, fastest.member)} is ${seconds(apartMs)} ahead of ${nameOf(list, slowest.member)}`,
        fix,
      ),
    ];
  if (Math.abs(slowest.aheadMs) > CLOCKS_APART_MS && Math.abs(fastest.aheadMs) > CLOCKS_APART_MS)
    return [
      warning(
        name,
        `the members are ${seconds(slowest.aheadMs)} ${slowest.aheadMs > 0 ? 'ahead of' : 'behind'} this host`,
        fix,
      ),
    ];
  return [good(name, 'apart by less than 2 s')];
}

function certificateCheck({ certificates, nowMs }: ClusterFacts): DoctorCheck[] {
  const name = 'certificates';
  const [first] = certificates
    .flatMap(({ endpoint, validToMs }) => (validToMs === null ? [] : [{ endpoint, validToMs }]))
    .toSorted((a, b) => a.validToMs - b.validToMs);
  if (first === undefined) return certificates.length === 0 ? [] : [notKnown(name, 'no endpoint shows one')];
  const day = new Date(first.validToMs).toISOString().slice(0, 10);
  const days = Math.floor((first.validToMs - nowMs) / DAY_MS);
  const fix = `Renew it. If the members still show the old one, restart them one at a time: ${helpText('upgrade plan')}`;
  if (days < 0) return [wrong(name, `that of ${first.endpoint} expired on ${day}`, fix)];
  return [
    days < SOON_DAYS
      ? warning(name, `that of ${first.endpoint} expires on ${day}, in ${days} days`, fix)
      : good(name, `the first expires on ${day}`),
  ];
}
