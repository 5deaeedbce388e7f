import { finding, type Finding } from '../../../model/finding.ts';
import { showSize } from '../../../model/measure-words.ts';
import type { ReadOptions } from '../../../model/reading.ts';
import type { BoltFile } from '../../../formats/bbolt/file.ts';
import type { FileSource } from '../../../system/file-source.ts';
import type { ScannedLog } from './log-scan.ts';
import type { LogFile } from './log-store.ts';
import type { ServerStart } from './program.ts';
import { helpText } from '../../../model/command.ts';

const MAX_PROBLEMS = 10;
/** `id u64, flags u16, count u16, overflow u32`, little-endian. */
const HEADER_BYTES = 16;
const FREELIST_FLAG = 0x10;
const COUNT_IN_LIST = 0xffff;
/** From this size on, a file of which less than a tenth is in use is worth a word. */
const GROWN_BYTES = 64 << 20;
const GROWN_SHARE = 0.9;
/** Key, field names and numbers around the data of an entry. */
const ENTRY_FRAME_BYTES = 160;

/**
 * What a Bolt file of the family says about itself. One lost meta page may be an unfinished last commit (`torn`): the
 * other one holds the transaction before it, or the newest.
 */
export function boltFindings(
  source: FileSource,
  bolt: BoltFile,
  options: ReadOptions,
  findings: Finding[],
): { torn: boolean; damaged: boolean; opening: ServerStart | null; freeBytes: number | null } {
  const file = source.name;
  const lost = bolt.metas.filter((meta) => meta.problem !== null);
  findings.push(...lostMetaFindings(file, bolt));
  const freelist = freelistStart(source, bolt);
  const isFreelistTold = freelist !== null && bolt.truncated === null;
  if (isFreelistTold) findings.push(freelistBroken(file, bolt, freelist));
  const freelistAt = (bolt.current.freelistPage ?? 0) * bolt.pageSize;
  const reported = new Set([...lost.map((meta) => meta.page * bolt.pageSize), ...(isFreelistTold ? [freelistAt] : [])]);
  const problems = options.depth === 'log' ? [] : bolt.check().filter(({ byteOffset }) => !reported.has(byteOffset));
  for (const { byteOffset, problem } of problems.slice(0, MAX_PROBLEMS)) {
    findings.push(
      finding('bolt-structure', 'warn', problem, {
        file,
        byteOffset,
        fix: 'Do not let a server write to this file; recover from another member',
      }),
    );
  }
  if (problems.length > MAX_PROBLEMS)
    findings.push(finding('bolt-structure', 'warn', `${problems.length - MAX_PROBLEMS} more problems`, { file }));
  const damaged = problems.length > 0 || bolt.truncated !== null || freelist !== null;
  const behind = Math.max(0, source.size - bolt.highWater * bolt.pageSize);
  const freeBytes = bolt.current.freelistPage === null ? null : freeCount(source, bolt) * bolt.pageSize + behind;
  // Pages in disorder may lie where the server never looks.
  const unknown = damaged ? { starts: null, says: null } : null;
  const opening = freelist === null ? unknown : { ...freelist, isReported: isFreelistTold };
  return { torn: lost.length > 0, damaged, opening, freeBytes };
}

export function lostMetaFindings(file: string, bolt: BoltFile): Finding[] {
  return bolt.metas
    .filter((meta) => meta.problem !== null)
    .map((meta) =>
      finding(
        'bolt-meta-lost',
        'warn',
        `meta page ${meta.page} cannot be used (${meta.problem}); transaction ` +
          `${bolt.txid} of the other one was read, the newest may be lost`,
        {
          file,
          byteOffset: meta.page * bolt.pageSize,
          fix: 'Compare last entry and vote with the other members before trusting the newest transaction',
        },
      ),
    );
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
 * Entries are read without the freelist, but each commit of the server frees its page by the id that it carries: boltdb
 * and bbolt panic over a wrong one, at the latest when they open the store for writing (boltdb 1.3.1 freelist.go
 * `free`, page.go). Which kinds of damage newer versions notice already while they read it differs.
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
 * Free pages as the file lists them; a count that does not fit the header's two bytes is the first number of the list.
 */
function freeCount(source: FileSource, { current, pageSize }: BoltFile): number {
  if (current.freelistPage === null) return 0;
  const head = source.read(current.freelistPage * pageSize, HEADER_BYTES + 8);
  if (head.length < HEADER_BYTES + 8) return 0;
  const count = head.readUInt16LE(10);
  return count === COUNT_IN_LIST ? Number(head.readBigUInt64LE(HEADER_BYTES)) : count;
}

/**
 * Bolt never gives free pages back, so a log that was long once keeps its size forever. Where the free pages are not
 * listed (Vault's way), what the entries take tells it.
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
  // With fewer than three voters, the others have no majority to give the data back.
  const fix =
    voters < 3 ? compact : `${compact}. Or, while all other voters are healthy: ${helpText('member replace')}`;
  return [finding('store-grown', 'warn', message, { file: file.name, namesPlace: true, fix })];
}
