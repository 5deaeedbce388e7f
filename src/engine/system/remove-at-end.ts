// Removes directories with stored values when this process ends. A second process does that if this one is killed.
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import type { Socket } from 'node:net';
import path from 'node:path';
import { orElse } from './or-else.ts';
import { shellScript } from './shell-script.ts';

const directories = new Set<string>();
let watcher: Socket | undefined;

/** From now on, scratch directories too are removed if this process is killed. */
export function watchForKill(): void {
  if (watcher !== undefined) return;
  const child = spawn('/bin/sh', ['-c', shellScript('system/shell/remove-at-end.sh')], {
    cwd: '/',
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  watcher = child.stdin as Socket;
  for (const emitter of [child, watcher]) emitter.on('error', () => undefined).unref();
}

/** For a directory that its owner removes at every other end. It does nothing before `watchForKill`. */
export function removeIfKilled(directory: string): void {
  const place = path.resolve(directory);
  // The watcher would take the part before a line break for a directory.
  if (!place.includes('\n')) watcher?.write(`${place}\n`);
}

export function removeAtEnd(directory: string): void {
  if (directories.size === 0) process.once('exit', removeNow);
  directories.add(path.resolve(directory));
  watchForKill();
  removeIfKilled(directory);
}

/** Removes at once what `removeAtEnd` was given. */
export function removeNow(): void {
  for (const directory of directories) orElse(() => fs.rmSync(directory, { recursive: true, force: true }), undefined);
}
