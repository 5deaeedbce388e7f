import path from 'node:path';
import crypto from 'node:crypto';
import type { Finding } from '../../../model/finding.ts';
import { emptyLog, type Health, type MemberReport } from '../../../model/member-report.ts';
import type { MemberReading, StoreReader } from '../../../model/reading.ts';
import { toChanges, toConfState } from '../../../disk/configurations.ts';
import { damageReport, memberReport } from '../../../disk/member-report.ts';
import { heldLock } from '../../../system/proc.ts';
import { grownFinding } from './bolt-findings.ts';
import { idsAreAddresses, toStored } from './configuration.ts';
import { isLogRestarted, isFromRecovery, isUsable, readFileSnapshots, toSnapshotReport } from './file-snapshots.ts';
import { gossipFiles, keystoreFiles, protocolFile, readKeyring } from './key-files.ts';
import { lastSeenFindings } from './last-seen.ts';
import { findLayout, type RaftLayout } from './layout.ts';
import { configurationFindings, logFindings, fromRecovery, logMissing, otherStore } from './store-findings.ts';
import { scanLog, type ScannedLog } from './log-scan.ts';
import { type StoreRead, unreadParts } from './log-store.ts';
import { termBehindLog, toHardState } from './stable-store.ts';
import { readNodeId, unlistedIdFindings } from './node-id.ts';
import { holdsOpenBaoData, programTitle } from './program.ts';
import { findRemainingConfiguration, openRemainingEntries } from './remaining.ts';
import { serverStart, type ServerStartFacts, startFindings, whyNotStartable, type StartFacts } from './startable.ts';
import { downgradeSpareSnapshots, fitTogether, type Fit } from './snapshot-fit.ts';
import { readVaultFile } from './vault-file.ts';
import { waitingPeers } from './waiting-peers.ts';
import { OPENBAO } from '../client.ts';
import { UnreadableError } from '../../../errors.ts';
import { FileSource } from '../../../system/file-source.ts';

/** The reader of raft-boltdb or raft-wal. They differ only in how the parts of the store are read. */
export function storeReader(store: RaftLayout['store'], readParts: (reading: StoreRead) => void): StoreReader {
  return {
    store,
    detect: (place) => findLayout(place)?.store === store,
    read(place, options) {
      const layout = findLayout(place);
      if (layout?.store !== store) throw new UnreadableError(place, `holds no ${store} store`);
      const reading: StoreRead = { layout: withFork(layout), parts: unreadParts(), findings: [], options };
      readParts(reading);
      return readMember(reading);
    },
  };
}

function withFork(layout: RaftLayout): RaftLayout {
  const { root, vault, raft } = layout;
  const isOpenBao = vault !== null && holdsOpenBaoData(path.join(root, vault), path.join(root, raft));
  return isOpenBao ? { ...layout, fork: OPENBAO } : layout;
}

function readMember({ layout, parts, findings, options }: StoreRead): MemberReading {
  const vault = layout.vault === null ? null : readVaultFile(layout, layout.vault, parts, options);
  findings.push(...(vault?.findings ?? []));
  const { directory, style } = layout.snapshots;
  const snapshots = readFileSnapshots(path.join(layout.root, directory), directory, style, findings, options.progress);
  if (vault?.snapshot) snapshots.unshift(vault.snapshot);
  const scan = scanStoredLog(parts, snapshots);
  const fit = fitTogether(layout, snapshots, scan);
  const { usable, configuration, lastEntry } = fit;
  downgradeSpareSnapshots(findings, fit.spare);
  findings.push(...storedLogFindings({ layout, parts, findings }, scan, fit));
  findings.push(...fit.findings, ...configurationFindings(configuration), ...otherStore(layout));
  const hardState = toHardState(parts.stable, layout.stable, findings);
  findings.push(...termBehindLog(parts.stable, hardState, lastEntry, layout.stable));
  const facts = { ...fit, layout, parts, scan, snapshots, hardState, vault };
  const owner = readIdentity(facts, findings);
  const report = assemble(facts, owner.memberId);
  const { remaining, entries } = searchRemains(facts);
  if (remaining !== null) report.confState = toConfState(toStored(remaining), report.commitFloor);
  const start = serverStart({ ...facts, ...owner });
  if (report.running === null) [report.serverStarts, report.serverSays] = [start.starts, start.says];
  findings.push(...startFindings(report, programTitle(layout), start, findings));
  // Anything that keeps the server from starting counts as damage, whichever file it is in.
  if (report.health === 'ok' && findings.some((finding) => finding.severity === 'error')) report.health = 'damaged';
  if (usable !== undefined && isFromRecovery(usable) && !fit.isBornAlone) findings.push(fromRecovery(usable));
  const records: MemberReading['records'] = (range = {}) => parts.log?.records(range, true) ?? [].values();
  return {
    report,
    findings,
    configurations: toChanges((remaining === null ? fit.history : [remaining]).map(toStored)),
    records,
    ...(entries !== null && { remainingEntries: entries }),
    storeDigest: () => digestOfStore(layout),
    ...readKeyring(layout),
  };
}

function scanStoredLog(parts: StoreRead['parts'], snapshots: Facts['snapshots']): ScannedLog {
  return scanLog(parts.log?.records({}, false) ?? [], {
    snapshotIndex: snapshots.find(isUsable)?.index ?? 0,
    newestFile: parts.log?.newestFile ?? '',
  });
}

/**
 * Looks into what is left of damaged files. `remaining` is the configuration there if no intact file has one, and
 * `entries` is null unless the log is damaged.
 */
function searchRemains({ layout, parts, scan, vault, usable, base, configuration }: Facts) {
  const isSearched = layout.store === 'raft-boltdb' && ['consul', 'nomad', 'vault'].includes(layout.program);
  const isLogDamaged = isSearched && (parts.damaged || scan.damagedPlaces > 0);
  const covered = { term: usable?.term ?? 0, index: base };
  const isStateDamaged = isSearched && vault?.whyNotStartable != null;
  const entries = openRemainingEntries(layout, covered);
  const remaining =
    configuration === null ? findRemainingConfiguration(layout, isLogDamaged || isStateDamaged ? entries : null) : null;
  return { remaining, entries: isLogDamaged ? entries : null };
}

function storedLogFindings(
  { layout, parts, findings }: Omit<StoreRead, 'options'>,
  scan: ScannedLog,
  fit: Fit,
): Finding[] {
  const found: Finding[] = [];
  if (parts.isLogGone) found.push(logMissing(layout, fit.usable, parts.opening?.starts === false));
  else if (parts.log !== null) found.push(...logFindings(scan, parts.log, fit.base, findings));
  const voters = fit.configuration?.servers.filter(({ suffrage }) => suffrage === 0).length;
  return parts.logFile === null ? found : [...found, ...grownFinding(parts.logFile, scan, voters)];
}

type Facts = Fit & StartFacts;

/** Finds the id of the server, and checks the files beside the raft data that affect its start. */
function readIdentity(
  { layout, scan, base, configuration, isBornAlone }: Facts,
  findings: Finding[],
): Pick<ServerStartFacts, 'beforeRaft' | 'peers' | 'servers' | 'nodeIdText'> & { memberId: string | null } {
  const servers = configuration?.servers ?? [];
  const known = servers.map(({ id }) => id);
  const nodeId = readNodeId(layout, servers);
  // If its configuration never had another server, the data must be that server's. Raft protocol 2 ignores node-id.
  const isOnlyServer = isBornAlone && (nodeId.id === null || idsAreAddresses(servers));
  const memberId = isOnlyServer ? (known[0] ?? null) : nodeId.id;
  const peers = waitingPeers(layout, { memberId, servers, hasChunks: scan.lastChunk > base });
  const gossip = gossipFiles(layout);
  const keystore = keystoreFiles(layout);
  const protocol = protocolFile(layout);
  findings.push(...[nodeId, gossip, keystore, protocol, peers].flatMap((each) => each.findings));
  findings.push(...lastSeenFindings(layout));
  if (!idsAreAddresses(servers)) findings.push(...unlistedIdFindings(layout, nodeId.id, servers));
  return {
    memberId,
    servers,
    beforeRaft: nodeId.start ?? gossip.start ?? keystore.start ?? protocol.start,
    peers: peers.start,
    nodeIdText: nodeId.id,
  };
}

function assemble(facts: Facts, memberId: string | null): MemberReport {
  const { layout, parts, scan, snapshots, usable, configuration, hardState, lastEntry, isBornAlone } = facts;
  const vaultIndex = facts.vault?.appliedIndex ?? null;
  const commitFloor = Math.max(
    0,
    vaultIndex ?? 0,
    // A single server commits whatever it writes.
    isBornAlone ? lastEntry.index : 0,
    ...snapshots.filter((s) => isUsable(s) && !isFromRecovery(s)).map((s) => s.index),
  );
  return memberReport({
    place: layout.root,
    mtimes: [...parts.files, ...snapshots].map((file) => file.mtimeMs),
    store: layout.store,
    software: { name: layout.program, version: null, ...(layout.fork && { fork: layout.fork.name }) },
    memberId,
    hardState,
    log: scan.log.entries > 0 ? scan.log : emptyLog(facts.base + 1),
    snapshots: snapshots.map(toSnapshotReport),
    lastEntry,
    appliedIndex: vaultIndex,
    commitFloor,
    confState: configuration && toConfState(toStored(configuration), commitFloor),
    state: facts.vault?.state ?? null,
    damage: scan.damage.map(damageReport),
    health: judgeHealth(facts),
    checked: layout.store === 'raft-wal' ? 'checksums' : 'structure',
    running: heldLock(parts.files),
    whyNotStartable: whyNotStartable(facts),
    ...(usable !== undefined && !isBornAlone && isLogRestarted(usable, scan) && { restored: true }),
  });
}

function judgeHealth({ parts, scan, snapshots, spare, hardState, lastEntry, vault }: Facts): Health {
  if (parts.log === null) return 'unreadable';
  const { first, last, holes } = scan;
  const needed = snapshots.filter((snapshot) => !spare.includes(snapshot));
  const base = needed.find(isUsable)?.index ?? 0;
  const goesPastSnapshot = last !== null && last.index > base;
  const hasGap = goesPastSnapshot && ((first?.index ?? 0) > base + 1 || holes.some((hole) => hole.to > base));
  const isDamaged =
    parts.damaged ||
    vault?.findings.some(({ severity }) => severity === 'error') === true ||
    scan.damagedPlaces + scan.termDrops.length + scan.badConfigurations.length > 0 ||
    parts.stable.problem !== null ||
    hardState.currentTerm < lastEntry.term ||
    hasGap ||
    needed.some(({ status }) => status === 'bad');
  if (isDamaged) return 'damaged';
  return parts.torn ? 'torn-tail' : 'ok';
}

/** Covers both meta pages of a Bolt file and its first pages, whose layout depends on every earlier transaction. */
const HEAD_BYTES = 1 << 20;
const PARTIAL_HEAD_BYTES = 1 << 13;
/** The gossip state of Consul and Nomad. Each server writes its own, with its own name in it. */
const GOSSIP = ['serf/local.snapshot', 'serf/remote.snapshot', 'server/serf/snapshot', 'serf/snapshot'];

/**
 * A digest that identifies copies of one member. It covers the size and the start of the log, of the file with term and
 * vote, of the state machine, and of the other files that a server writes about itself. Equal digests with equal logs
 * mean copies of one member. The exception is servers that store nothing of their own and received their entries one at
 * a time: their files may be identical, and cannot be told from copies. Null if the log cannot be read.
 */
function digestOfStore({ root, store, log, stable, vault, nodeId }: RaftLayout): string | null {
  const hash = crypto.createHash('sha256');
  const main = store === 'raft-wal' ? stable : log;
  if (!addFile(hash, root, main)) return null;
  for (const name of new Set([stable, vault, nodeId, ...GOSSIP]))
    if (name !== null && name !== main) addFile(hash, root, name);
  return hash.digest('hex');
}

/** Returns false if the file is missing or cannot be read. */
function addFile(hash: crypto.Hash, root: string, name: string): boolean {
  try {
    using source = FileSource.open(path.join(root, name), name);
    hash
      .update(`${name} ${source.size}\n`)
      .update(source.read(0, source.partial === null ? HEAD_BYTES : PARTIAL_HEAD_BYTES));
    return true;
  } catch (error) {
    if (error instanceof UnreadableError) return false;
    throw error;
  }
}
