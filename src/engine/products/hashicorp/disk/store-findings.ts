import path from 'node:path';
import { finding, type Finding } from '../../../model/finding.ts';
import { isFile } from '../../../system/file-source.ts';
import type { FileSnapshot } from './file-snapshots.ts';
import type { RaftLayout } from './layout.ts';
import { danglingLink } from './log-store.ts';
import { PROGRAM_NAMES } from './program.ts';

/** What is left is the newest snapshot. */
export function logMissing(
  { program, root, log }: RaftLayout,
  usable: FileSnapshot | undefined,
  hasNoPlace: boolean,
): Finding {
  const target = danglingLink(path.join(root, log));
  if (target !== null) return logElsewhere({ program, log, target, hasNoPlace });
  const isThere = isFile(path.join(root, log));
  const name = PROGRAM_NAMES[program];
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
    fix,
  });
}

/** Most likely a disk is not mounted, and nothing is lost. */
function logElsewhere(link: Pick<RaftLayout, 'program' | 'log'> & { target: string; hasNoPlace: boolean }): Finding {
  const name = PROGRAM_NAMES[link.program];
  const does = link.hasNoPlace
    ? `${name} does not start: "no such file or directory"`
    : `${name} would start without complaint, and without everything after its newest snapshot`;
  return finding('log-missing', 'error', `${link.log} is a link to ${link.target}, which does not exist: ${does}`, {
    file: link.log,
    fix: `Mount what belongs at ${link.target}, and check again`,
  });
}

export function otherStore({ other, program, log }: RaftLayout): Finding[] {
  if (other === null) return [];
  const { file, kind } = other;
  if (kind === 'stale') {
    return [
      finding(
        'stale-store',
        'warn',
        `${file} beside ${log} is an older store that the server no longer uses; it was not read`,
        {
          file,
          fix: `Move ${file} away, so that it is not taken for the current log`,
        },
      ),
    ];
  }
  const why =
    kind === 'refuses'
      ? `${PROGRAM_NAMES[program]} was being moved from one to the other and does not start`
      : program === 'nomad'
        ? 'Nomad opens it unless its configuration asks for the wal backend, with which it ' +
          'refuses to start while both are there'
        : `${PROGRAM_NAMES[program]} uses it while it exists`;
  return [
    finding('two-stores', 'warn', `both ${log} and ${file} are there; ${log} was read: ${why}`, {
      file,
      fix: 'Find out which one the server last ran with, and move the other away',
    }),
  ];
}

export function fromRecovery(usable: FileSnapshot): Finding {
  return finding(
    'snapshot-from-recovery',
    'info',
    `snapshot ${usable.id} names one server at configuration index 1: the cluster began with it ` +
      `alone, or a recovery made it so; of an older cluster's commits it proves nothing`,
    {
      file: usable.file,
    },
  );
}
