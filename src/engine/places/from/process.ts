import fs from 'node:fs';
import path from 'node:path';
import { type Launch, type Program, readCommand } from './settings.ts';

/**
 * How a running server was started, from its own command line and variables; null where it is gone or belongs to
 * another user. Paths are followed as the server sees them: one in a container has a root of its own.
 */
export function launchOfProcess(pid: number, proc = '/proc'): Launch | null {
  const known = path.join(proc, String(pid));
  const words = listIn(path.join(known, 'cmdline'));
  if (words === null || words.length === 0) return null;
  const variables = listIn(path.join(known, 'environ')) ?? [];
  const environment = new Map(
    variables.flatMap((text): [string, string][] => {
      const at = text.indexOf('=');
      return at > 0 ? [[text.slice(0, at), text.slice(at + 1)]] : [];
    }),
  );
  const root = linkIn(path.join(known, 'root')) ?? '/';
  const workingDirectory = linkIn(path.join(known, 'cwd'));
  return {
    file: `process ${pid}`,
    ...readCommand(words.map(ownName)),
    environment,
    missing: [],
    hasWorkingDirectory: workingDirectory !== null,
    locate(name) {
      const inside = path.resolve(workingDirectory ?? '/', name);
      return root === '/' ? inside : path.join(known, 'root', inside);
    },
  };
}

/** The server that a process is; null for any other program, a tool such as `etcdctl` or `consul members` too. */
export function programOfProcess(pid: number, proc = '/proc'): Program | null {
  const [first = '', ...words] = listIn(path.join(proc, String(pid), 'cmdline')) ?? [];
  const isScript = ownName(words[0] ?? '') === 'raft-inspector';
  const program = readCommand([isScript ? 'raft-inspector' : first]).program;
  const verb = program === null ? undefined : VERBS[program];
  return verb === undefined || words.slice(isScript ? 1 : 0).includes(verb) ? program : null;
}

/** The word that starts a server, where the same program does other things as well. */
const VERBS: Partial<Record<Program, string>> = {
  consul: 'agent',
  nomad: 'agent',
  vault: 'server',
  'raft-inspector': 'start',
  k3s: 'server',
  rke2: 'server',
};

/** A member of the embedded engine is a script that Node runs. */
function ownName(word: string): string {
  return /(?:^|\/)raft-inspector\/(?:bin|dist)\/\S+\.js$/.test(word) ? 'raft-inspector' : word;
}

/** Texts that end with a zero byte each. */
function listIn(file: string): string[] | null {
  try {
    return fs.readFileSync(file, 'utf8').replace(/\0$/, '').split('\0');
  } catch {
    return null;
  }
}

function linkIn(file: string): string | null {
  try {
    return fs.readlinkSync(file);
  } catch {
    return null;
  }
}
