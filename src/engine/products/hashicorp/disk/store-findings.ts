import path from 'node:path';
import { finding, type Finding } from '../../../model/finding.ts';
import { isFile } from '../../../system/file-source.ts';
import type { FileSnapshot } from './file-snapshots.ts';
import type { RaftLayout } from './layout.ts';
import { danglingLink, type LogStore } from './log-store.ts';
import { programTitle } from './program.ts';
import { configurationProblem, idsAreAddresses, type PlacedConfiguration } from './configuration.ts';
import type { Hole, ScannedLog } from './log-scan.ts';

/** Reports a missing log, which leaves only the newest snapshot. */
export function logMissing(layout: RaftLayout, usable: FileSnapshot | undefined, hasNoPlace: boolean): Finding {
  const { root, log } = layout;
  const name = programTitle(layout);
  const target = danglingLink(path.join(root, log));
  if (target !== null) return logElsewhere(name, { log, target, hasNoPlace });
  const isThere = isFile(path.join(root, log));
  const rest =
    usable === undefined
      ? `all entries, term and vote are lost, and there is no snapshot. ${name} starts without ` +
        `complaint, as a new and empty server`
      : `entries after ${usable.index}, term and vote are lost. ${name} starts without ` +
        `complaint and has only what its snapshot holds`;
  const fix =
    'Do not start it while another member may hold more: restore the file from a copy, or recover from another member';
  return finding('log-missing', 'error', `${name} data, ${log} is ${isThere ? 'empty' : 'missing'}: ${rest}`, {
    file: log,
    byteOffset: isThere ? 0 : null,
    namesPlace: !isThere,
    fix,
  });
}

/** Reports a dangling link to the log. Most likely a disk is not mounted, and nothing is lost. */
function logElsewhere(name: string, link: { log: string; target: string; hasNoPlace: boolean }): Finding {
  const does = link.hasNoPlace
    ? `${name} does not start: "no such file or directory"`
    : `${name} would start without complaint, and without everything after its newest snapshot`;
  return finding('log-missing', 'error', `${link.log} is a link to ${link.target}, which does not exist: ${does}`, {
    file: link.log,
    namesPlace: true,
    fix: `Mount what belongs at ${link.target}, and check again`,
  });
}

export function otherStore(layout: RaftLayout): Finding[] {
  const { other, program, log } = layout;
  if (other === null) return [];
  const { file, kind } = other;
  if (kind === 'stale') {
    const message = `${file} beside ${log} is an older store that the server no longer uses; it was not read`;
    const fix = `Move ${file} away, so that it is not taken for the current log`;
    return [finding('stale-store', 'warn', message, { file, namesPlace: true, fix })];
  }
  const why =
    kind === 'refuses'
      ? `${programTitle(layout)} was being moved from one to the other and does not start`
      : program === 'nomad'
        ? 'Nomad opens it unless its configuration asks for the wal backend, with which it ' +
          'refuses to start while both are there'
        : `${programTitle(layout)} uses it while it exists`;
  const message = `both ${log} and ${file} are there; ${log} was read: ${why}`;
  const fix = 'Find out which one the server last ran with, and move the other away';
  return [finding('two-stores', 'warn', message, { file, namesPlace: true, fix })];
}

export function fromRecovery(usable: FileSnapshot): Finding {
  const message =
    `snapshot ${usable.id} names one server at configuration index 1: the cluster began with it ` +
    `alone, or a recovery removed the others. It proves nothing about the commits of an earlier cluster`;
  return finding('snapshot-from-recovery', 'info', message, { file: usable.file });
}

const MAX_PER_RULE = 20;
const OTHER_MEMBER = 'Take these entries from another member: recover compare shows which one holds them';

/** Reports the problems that the scan found. Missing segments are skipped, because the `known` findings have them. */
export function logFindings(scan: ScannedLog, log: LogStore, base: number, known: readonly Finding[]): Finding[] {
  const file = log.newestFile;
  const reported = new Set(known.filter(({ rule }) => rule === 'wal-segment-missing').map((finding) => finding.file));
  return [
    ...damageFindings(scan, reported),
    ...holeFindings(scan, file, base),
    ...scan.termDrops.slice(0, MAX_PER_RULE).map(({ before, term, index }) => {
      const message = `the term falls from ${before} to ${term} at entry ${index}: a stored term was lost, or the log is corrupt`;
      const fix = 'Do not recover from this member; compare it with the others first';
      return finding('term-falls', 'error', message, { file, fix });
    }),
    ...scan.badConfigurations.slice(0, MAX_PER_RULE).map((c) =>
      finding('configuration-undecodable', 'error', `the configuration entry ${c.index} does not decode`, {
        ...c,
        fix: OTHER_MEMBER,
      }),
    ),
    ...[...scan.unknownKinds].map((kind) =>
      finding('unknown-log-type', 'warn', `the log holds entries of type ${kind}, which raft refuses`, { file }),
    ),
    ...historyFinding(scan, file),
  ];
}

function damageFindings(scan: ScannedLog, reported: ReadonlySet<string | null>): Finding[] {
  const unreported = scan.damage.filter((d) => !reported.has(d.file));
  const shown = unreported.slice(0, MAX_PER_RULE).map((d) => {
    const which = d.fromIndex === null ? 'entries' : `entries ${d.fromIndex}..${d.toIndex ?? '?'}`;
    return finding('log-damage', 'error', `${which} cannot be read: ${d.reason}`, {
      file: d.file,
      byteOffset: d.byteOffset,
      fix: OTHER_MEMBER,
    });
  });
  const more = scan.damagedPlaces - (scan.damage.length - unreported.length) - shown.length;
  return more > 0
    ? [...shown, finding('log-damage', 'error', `${more} more damaged places`, { fix: OTHER_MEMBER })]
    : shown;
}

/** A gap up to the newest snapshot is normal, because raft continues after a snapshot that it installs or restores. */
function holeFindings(scan: ScannedLog, file: string, base: number): Finding[] {
  return [...gapBeforeLog(scan, base), ...scan.holes].slice(0, MAX_PER_RULE).map((hole) => {
    const message = `the log does not hold entries ${hole.from}..${hole.to}`;
    if (hole.to <= base)
      return finding('log-hole', 'info', `${message}: they are in the snapshot at ${base}`, { file });
    return finding('log-gap', 'error', `${message}, and no usable snapshot covers them`, { file, fix: OTHER_MEMBER });
  });
}

/** The entries between the newest usable snapshot and a log that starts too late, unless damage explains the gap. */
function gapBeforeLog({ first, last, damage }: ScannedLog, base: number): Hole[] {
  if (first === null || last === null || last.index <= base || first.index <= base + 1) return [];
  if (damage.some((d) => d.fromIndex === null || d.fromIndex < first.index)) return [];
  return [{ from: base + 1, to: first.index - 1 }];
}

function historyFinding(scan: ScannedLog, file: string): Finding[] {
  const { first, log } = scan;
  if (first === null || first.index >= log.firstIndex) return [];
  const message = `entries ${first.index}..${log.firstIndex - 1} come before the newest unbroken part of the log and are not counted`;
  return [finding('log-history', 'info', message, { file })];
}

/** Reports problems and oddities in the configuration that raft would use. */
export function configurationFindings(configuration: PlacedConfiguration | null): Finding[] {
  if (configuration === null) return [];
  const problem = configurationProblem(configuration.servers);
  const found: Finding[] = [];
  if (problem !== null) {
    const message = `the configuration at ${configuration.index} is refused by raft: ${problem}`;
    found.push(finding('configuration-invalid', 'error', message));
  }
  if (idsAreAddresses(configuration.servers)) {
    found.push(finding('ids-are-addresses', 'info', 'server ids equal their addresses: raft protocol 2 or older'));
  }
  if (configuration.servers.some((s) => s.suffrage === 2))
    found.push(finding('staging-server', 'info', 'a server is marked Staging, which counts as a learner'));
  return found;
}
