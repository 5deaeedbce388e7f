// Keeps the result and the output of each row, so that a run continues where it was interrupted.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import type { MochaResult } from './mocha.ts';
import { hasFailed, hasRun } from './outcome.ts';
import type { Row } from './table.ts';

export class Results {
  constructor(readonly directory: string) {
    fs.mkdirSync(directory, { recursive: true });
  }

  /**
   * A failure is kept like a pass, because a test that passes on a second try has found a fault. A row that lacked a
   * program, or has skipped all its tests, is still to be run, unless it has failed too.
   */
  read(row: Row): MochaResult | null {
    const file = this.fileOf(row, 'json');
    if (!fs.existsSync(file)) return null;
    const result = JSON.parse(fs.readFileSync(file, 'utf8')) as MochaResult;
    return hasFailed(result.tests) || hasRun(result.tests) ? result : null;
  }

  forget(row: Row): void {
    fs.rmSync(this.fileOf(row, 'json'), { force: true });
  }

  write(row: Row, result: MochaResult): void {
    const file = this.fileOf(row, 'json');
    fs.writeFileSync(`${file}.new`, JSON.stringify({ row: row.id, ...result }), { flush: true });
    fs.renameSync(`${file}.new`, file);
  }

  fileOf({ file, titles }: Row, extension: 'json' | 'log'): string {
    const name = file.slice('test/'.length, -'.test.ts'.length).replaceAll('/', '_');
    const part = titles === null ? '' : `-${createHash('sha256').update(titles.source).digest('hex').slice(0, 6)}`;
    return path.join(this.directory, `${name}${part}.${extension}`);
  }
}
