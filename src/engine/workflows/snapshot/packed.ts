import path from 'node:path';
import { CorruptDataError, UnreadableError } from '../../errors.ts';
import type { Finding } from '../../model/finding.ts';
import type { FileSource } from '../../system/file-source.ts';
import { blankReport, CheckList, concluded, type Verified } from '../../disk/snapshots/check-list.ts';
import { findServerSnapshots, looseFiles, type Place } from './places.ts';
import { formatByName } from '../../formats/archives/signature.ts';
import { type MakeRoom, type Packing, unpack, type UnpackRoom } from '../../formats/archives/unpack.ts';

/** A backup packed by one program and again by another is usual; more layers are a trap. */
export const MAX_LAYERS = 3;

export type VerifyInside = (place: Place, layer: number) => Promise<Verified[]>;

/**
 * Verifies what a packed file holds as if it lay there unpacked. Several snapshots in one archive are judged one by
 * one.
 * @param verify Judges one of them.
 */
export async function verifyPacked(
  source: FileSource,
  target: string,
  packing: Packing,
  layer: number,
  makeRoom: MakeRoom | undefined,
  verify: VerifyInside,
): Promise<Verified[]> {
  const list = new CheckList(source.name);
  if (makeRoom === undefined) {
    list.unknown('packed', `is packed (${packing})`, 'Unpack it first');
    return [concluded(blankReport(target, 'unknown', source.size), list)];
  }
  if (layer >= MAX_LAYERS) {
    list.fail('packed', `is packed more than ${MAX_LAYERS} times`, 0);
    return [concluded(blankReport(target, 'unknown', source.size), list)];
  }
  let unpacked: UnpackRoom;
  try {
    unpacked = await unpack(source, packing, makeRoom);
  } catch (error) {
    return [notUnpacked(error, source, target, list)];
  }
  using held = unpacked;
  const findings: Finding[] = [];
  const places = placesIn(held, findings);
  if (places.length === 0) {
    const names = held.files.slice(0, 5).map((name) => JSON.stringify(name.slice(0, 80)));
    list.fail('packed', held.files.length === 0 ? 'holds no file' : `holds no snapshot, but ${names.join(', ')}`, 0);
    return [concluded(blankReport(target, 'unknown', source.size), list)];
  }
  const all: Verified[] = [];
  for (const place of places) {
    const isOnly = held.files.length === 1;
    const name = isOnly ? source.name : `${source.name}/${place.name}`;
    const shown = isOnly ? target : path.join(target, place.name);
    for (const verified of await verify({ ...place, name }, layer + 1))
      all.push(
        asPacked(
          verified,
          shown,
          `${packing}: ${source.size} bytes, ${held.bytes} unpacked`,
          isOnly ? source.size : null,
        ),
      );
  }
  all[0]?.findings.push(...findings.map((finding) => ({ ...finding, file: source.name })));
  return all;
}

/** A single file is what was packed, whatever it is; of several, those that are snapshots. */
export function placesIn({ directory, files }: UnpackRoom, findings: Finding[]): Place[] {
  const [only] = files;
  if (files.length === 1 && only !== undefined)
    return [{ kind: 'file', path: path.join(directory, only), name: path.basename(only) }];
  const own = findServerSnapshots(directory, findings);
  return own.length > 0 ? own : looseFiles(directory, files, findings);
}

function asPacked(
  { report, findings, ...rest }: Verified,
  shown: string,
  detail: string,
  bytes: number | null,
): Verified {
  return {
    ...rest,
    report: {
      ...report,
      path: shown,
      bytes: bytes ?? report.bytes,
      checks: [{ name: 'packed', ok: true, detail }, ...report.checks],
    },
    findings: findings.map((finding) =>
      finding.byteOffset === null
        ? finding
        : { ...finding, message: `${finding.message} (byte ${finding.byteOffset} of what it unpacks to)` },
    ),
  };
}

function notUnpacked(error: unknown, source: FileSource, target: string, list: CheckList): Verified {
  if (error instanceof CorruptDataError) list.fail('packed', error.problem, error.byteOffset);
  else if (error instanceof UnreadableError) list.unknown('packed', error.problem, error.hint);
  else throw error;
  const inner = formatByName(source.name.replace(/\.(?:gz|gzip|zip)$/i, ''));
  return concluded(blankReport(target, inner, source.size), list);
}
