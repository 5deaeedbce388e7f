import fs from 'node:fs';
import path from 'node:path';
import type { PickOutcome } from '../engine/workflows/recover/pick/pick-outcome.ts';
import { type Command, shellCommand } from '../engine/model/command.ts';

/**
 * What moves a `peers.json` out of the way of the source, beside its old place: no plan is made while one waits, and
 * many a server does not start on a wrong one. Empty where there is none on this machine.
 */
export function movePeersFile({ report, surveys, findings }: PickOutcome): Command[] {
  const place = surveys.find(({ member }) => member.label === report.source)?.evidence.report.path;
  const found = findings.find(
    ({ member, file }) => member === report.source && file !== null && path.posix.basename(file) === 'peers.json',
  );
  if (place === undefined || found?.file == null) return [];
  // Files are named from the data directory, whose Raft directory is a place as well.
  const file = [place, path.dirname(place)]
    .map((at) => path.join(at, found.file ?? ''))
    .find((text) => fs.existsSync(text));
  return file === undefined ? [] : [shellCommand('mv', '-n', file, freeName(`${file}.moved`))];
}

/** `mv -n` would do nothing where the name is taken. */
function freeName(name: string): string {
  for (let number = 1; ; number += 1) {
    const free = number === 1 ? name : `${name}-${number}`;
    if (!fs.existsSync(free)) return free;
  }
}
