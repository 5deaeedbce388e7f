import { finding, type Finding } from '../../../model/finding.ts';
import { showSize } from '../../../model/measure-words.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import type { FileSource } from '../../../system/file-source.ts';
import type { ScannedLog } from './log-scan.ts';
import { type LogFile, type StoreRead, noteOpening } from './log-store.ts';
import type { ServerStart } from './program.ts';
import { helpText } from '../../../model/command.ts';

const MAX_PROBLEMS = 10;
/** `id u64, flags u16, count u16, overflow u32`, little-endian. */
const HEADER_BYTES = 16;
const FREELIST_FLAG = 0x10;
const COUNT_IN_LIST = 0xffff;
/** A file of this size or more gets a warning if less than a tenth of it is in use. */
const GROWN_BYTES = 64 << 20;
const GROWN_SHARE = 0.9;
/** The space that the key, the field names and the numbers add to the data of an entry. */
const ENTRY_FRAME_BYTES = 160;

/**
 * Opens a Bolt file of the store and checks its structure. One lost meta page may only be an unfinished last commit
 * (`torn`). The other meta page then holds either the previous transaction or the newest one.
 */
export function openCheckedBolt(source: FileSource, read: StoreRead): { bolt: BoltFile; freeBytes: number | null } {
  const { parts, findings, options } = read;
  parts.files.push(source);
  const bolt = BoltFile.open(source);
  const file = source.name;
  const lost = bolt.metas.filter((meta) => meta.problem !== null);
  findings.push(...lostMetaFindings(file, bolt));
  const freelist = freelistStart(source, bolt);
  const isFreelistTold = freelist !== null && bolt.truncated === null;
  if (isFreelistTold) findings.push(freelistBroken(file, bolt, freelist));
  const freelistAt = (bolt.current.freelistPage ?? 0) * bolt.pageSize;
  const reported = new Set([...lost.map((meta) => meta.page * bolt.pageSize), ...(isFreelistTold ? [freelistAt] : [])]);
  const problems = options.depth === 'log' ? [] : bolt.check().filter(({ byteOffset }) => !reported.has(byteOffset));
  const fix = 'Do not let a server write to this file; recover from another member';
  for (const { byteOffset, problem } of problems.slice(0, MAX_PROBLEMS))
    findings.push(finding('bolt-structure', 'warn', problem, { file, byteOffset, fix }));
  if (problems.length > MAX_PROBLEMS)
    findings.push(finding('bolt-structure', 'warn', `${problems.length - MAX_PROBLEMS} more problems`, { file }));
  const damaged = problems.length > 0 || bolt.truncated !== null || freelist !== null;
  const behind = Math.max(0, source.size - bolt.highWater * bolt.pageSize);
  const freeBytes = bolt.current.freelistPage === null ? null : freeCount(source, bolt) * bolt.pageSize + behind;
  // The damaged pages may be ones that the server never reads.
  const unknown = damaged ? { starts: null, says: null } : null;
  noteOpening(parts, freelist === null ? unknown : { ...freelist, isReported: isFreelistTold });
  parts.torn ||= lost.length > 0;
  parts.damaged ||= damaged;
  return { bolt, freeBytes };
}

export function lostMetaFindings(file: string, bolt: BoltFile): Finding[] {
  const fix = 'Compare last entry and vote with the other members before trusting the newest transaction';
  return bolt.metas.flatMap(({ page, problem }) => {
    if (problem === null) return [];
    const message =
      `meta page ${page} cannot be used (${problem}); transaction ` +
      `${bolt.txid} of the other one was read, the newest may be lost`;
    return finding('bolt-meta-lost', 'warn', message, { file, byteOffset: page * bolt.pageSize, fix });
  });
}

function freelistBroken(file: string, bolt: BoltFile, { starts, says }: ServerStart): Finding {
  const outcome =
    starts === null ? 'newer servers panic over it' : `the server panics${says === null ? '' : `: "${says}"`}`;
  const message = `the page that lists the free pages is broken: entries can be read without it, but ${outcome}`;
  return finding('freelist-broken', 'error', message, {
    file,
    byteOffset: (bolt.current.freelistPage ?? 0) * bolt.pageSize,
    fix: 'Do not let a server write to this file: a recovery has to rewrite it',
  });
}

/**
 * Whether the server starts with this freelist. Entries can be read without it, but each commit frees the freelist's
 * page by the id in its header. boltdb and bbolt panic on a wrong id, at the latest when they open the store for
 * writing (boltdb 1.3.1 freelist.go `free`, page.go). Newer versions differ in which damage they notice earlier.
 */
function freelistStart(source: FileSource, bolt: BoltFile): ServerStart | null {
  const page = bolt.current.freelistPage;
  if (page === null) return null;
  const header = source.read(page * bolt.pageSize, HEADER_BYTES);
  if (header.length < HEADER_BYTES) return { starts: false, says: null };
  const id = header.readBigUInt64LE(0);
  if (id <= 1n) return { starts: false, says: `cannot free page 0 or 1: ${id}` };
  const room = ((1 + header.readUInt32LE(12)) * bolt.pageSize - HEADER_BYTES) / 8;
  if (id !== BigInt(page) || freeCount(source, bolt) > room) return { starts: false, says: null };
  return (header.readUInt16LE(8) & FREELIST_FLAG) === 0 ? { starts: null, says: null } : null;
}

/**
 * The number of free pages. A count that is too large for the two bytes in the header is the first item of the list.
 */
function freeCount(source: FileSource, { current, pageSize }: BoltFile): number {
  if (current.freelistPage === null) return 0;
  const head = source.read(current.freelistPage * pageSize, HEADER_BYTES + 8);
  if (head.length < HEADER_BYTES + 8) return 0;
  const count = head.readUInt16LE(10);
  return count === COUNT_IN_LIST ? Number(head.readBigUInt64LE(HEADER_BYTES)) : count;
}

/**
 * Warns about a file that is mostly empty. Bolt never returns free pages, so a log that was once long keeps its size.
 * If the file does not list its free pages, as with Vault, their size is estimated from the entries.
 */
export function grownFinding(file: LogFile, { log, first }: ScannedLog, voters = 0): Finding[] {
  const isAllCounted = first === null || first.index === log.firstIndex;
  const inUse = 2 * (log.bytes + log.entries * ENTRY_FRAME_BYTES); // pages are about half full
  const free = file.freeBytes ?? (isAllCounted ? file.size - inUse : 0);
  if (file.size < GROWN_BYTES || free < GROWN_SHARE * file.size) return [];
  const message = `${file.name} takes ${showSize(file.size)}, and ${showSize(free)} of it are free pages, which it never gives back`;
  const compact =
    `On its host, stop the server and run in its data directory: bbolt compact -o compact.db ${file.name}. ` +
    'Set the original aside, and put the result in its place with the same owner';
  // With fewer than three voters, the others are not a majority and cannot replace this member.
  const fix =
    voters < 3 ? compact : `${compact}. Or, while all other voters are healthy: ${helpText('member replace')}`;
  return [finding('store-grown', 'warn', message, { file: file.name, namesPlace: true, fix })];
}
