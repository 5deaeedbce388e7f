import { execFileSync } from 'node:child_process';
import { IS_LINUX } from './linux-only.ts';

/** Copies as `cp -R` does. The zeros of preallocated files become holes, where `cp` can be asked for that. */
export function copyTree(from: string, to: string): void {
  execFileSync('cp', ['-R', ...(IS_LINUX ? ['--sparse=always'] : []), from, to]);
}
