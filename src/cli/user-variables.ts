// While oclif is being loaded, it looks these variables up in /etc/passwd, which need not list the user of a container.
// Each entry point therefore imports this file first.
import os from 'node:os';
import { orElse } from '../engine/system/or-else.ts';

if (orElse(() => os.userInfo(), null) === null) {
  process.env['SHELL'] ??= '/bin/sh';
  process.env['HOME'] ||= '/';
}
