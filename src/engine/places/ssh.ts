import fs from 'node:fs';
import path from 'node:path';
import { Transform } from 'node:stream';
import { PermissionError, UnreachableError, UnreadableError } from '../errors.ts';
import { LOST_AND_FOUND, WORK_DIRECTORY } from '../system/not-data.ts';
import { shellQuote, singleQuoted } from '../model/shell-quote.ts';
import { run, type RunResult } from '../system/process.ts';
import { looksLikeEvidence } from './evidence-file.ts';
import type { Place } from './place.ts';
import { MAX_UNPACKED_BYTES } from './unpack-room.ts';

type Remote = Extract<Place, { kind: 'remote' }>;

export interface Fetched {
  kind: 'evidence' | 'archive';
  /** A file in the scratch directory. */
  file: string;
}

const IDLE_MS = 60_000;
const SSH_OPTIONS = ['-T', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=10', '-o', 'ServerAliveInterval=15'];
const NO_TOOL = 127;
const MAX_EVIDENCE_BYTES = 64 * 1024 ** 2;

/**
 * Copies a remote member to this machine. If a report is enough and the tool is installed on the host, it fetches
 * evidence; otherwise it fetches the files as a tar stream. Nothing is written on the host. `RAFT_INSPECTOR_SSH` names
 * a program to call instead of ssh, with the same arguments.
 * @throws {UnreachableError} If the host cannot be reached, refuses the login, or stops sending.
 * @throws {UnreadableError} If the host answers but the directory cannot be read.
 */
export async function fetchRemote(
  place: Remote,
  scratch: string,
  need: 'report' | 'records',
  idleMs = IDLE_MS,
): Promise<Fetched> {
  if (need === 'report') {
    const file = path.join(scratch, 'remote.evidence.json');
    const tool =
      `command -v raft-inspector >/dev/null 2>&1 || exit ${NO_TOOL}; exec ` +
      `raft-inspector recover collect --quiet -o - -- ${singleQuoted(place.directory)}`;
    const end = await ssh(place, tool, file, idleMs, MAX_EVIDENCE_BYTES);
    if (end.code === 0 && looksLikeEvidence(file)) return { kind: 'evidence', file };
    fs.rmSync(file, { force: true });
  }
  const file = path.join(scratch, 'remote.tgz');
  const end = await ssh(place, tarCommand(place.directory), file, idleMs, MAX_UNPACKED_BYTES);
  // Some versions of tar skip files that they may not read, and the result would look like a damaged member.
  const denied = end.stderr.split('\n').find((line) => /permission denied/i.test(line));
  if (denied !== undefined)
    throw new PermissionError(
      place.path,
      'another user',
      `${place.user ?? 'this user'} may not read it on ${place.host} (${denied.trim().slice(0, 200)})`,
      `Connect as a user who may read it: ${shellQuote(`root@${bracketed(place.host)}:${place.directory}`)}`,
    );
  // GNU tar exits with 1 if a file changed while it was read. That means a running server, which the reader detects.
  if (end.code === 0 || (end.code === 1 && fs.statSync(file).size > 0)) return { kind: 'archive', file };
  // GNU tar's last line only says that there were errors before it.
  const lines = end.stderr.trim().split('\n');
  const words = lines.findLast((line) => !line.includes('Exiting with failure status')) ?? '';
  throw new UnreadableError(
    place.path,
    `${place.host} cannot read the directory: ${words || `exit ${end.code}`}`,
    'Check the path, and that the remote user may read it',
  );
}

/** Leaves out what no reader needs: preallocated and unfinished files, gossip state, and reserved space. */
function tarCommand(directory: string): string {
  const left = ['*.tmp', 'db.tmp*', '*.part', '*.snap.broken', 'serf', 'ballast', LOST_AND_FOUND, `${WORK_DIRECTORY}*`]
    .map((name) => `--exclude=${singleQuoted(name)}`)
    .join(' ');
  const where = singleQuoted(directory);
  return (
    `if test -d ${where}; then cd ${where} && exec env LC_ALL=C tar -czSf - ${left} ` +
    '.; else exec env LC_ALL=C tar -czSf - -C ' +
    `${singleQuoted(path.posix.dirname(directory))} -- ${singleQuoted(path.posix.basename(directory))}; fi`
  );
}

async function ssh(place: Remote, command: string, file: string, idleMs: number, maxBytes: number): Promise<RunResult> {
  const program = process.env['RAFT_INSPECTOR_SSH'] || 'ssh';
  const target = place.user === null ? place.host : `${place.user}@${place.host}`;
  let bytes = 0;
  const bound = new Transform({
    transform(chunk: Buffer, _encoding, done): void {
      bytes += chunk.length;
      if (bytes > maxBytes)
        done(
          new UnreadableError(
            place.path,
            `sends more than ${maxBytes} bytes`,
            'Pack the directory on that host, and copy the archive here',
          ),
        );
      else done(null, chunk);
    },
  });
  const out = fs.createWriteStream(file, { mode: 0o600, flags: 'wx' });
  bound.pipe(out);
  const written = new Promise<void>((resolve, reject) => out.once('close', resolve).once('error', reject));
  const end = await run(program, [...SSH_OPTIONS, '--', target, command], { output: bound, idleMs }).finally(() =>
    bound.end(),
  );
  await written;
  if (end.startError !== null)
    throw new UnreachableError(
      `${place.path}: the program ${program} is not installed`,
      'Install ssh, or copy the directory here',
    );
  if (end.exceeded === 'time')
    throw new UnreachableError(
      `${place.path}: ${place.host} sent nothing for ${Math.round(idleMs / 1000)} s`,
      'Check the network, or copy the directory here',
    );
  if (end.code === 255 || end.code === null) {
    const words = end.stderr.trim().split('\n').at(-1) ?? '';
    throw new UnreachableError(
      `${place.path}: cannot reach ${place.host}${words === '' ? '' : `: ${words}`}`,
      `Try: ssh -o BatchMode=yes ${target} true (it must work with a key, without a password)`,
    );
  }
  return end;
}

function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host;
}
