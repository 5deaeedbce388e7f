// A hook for mocha. It keeps only the tests of the row that RAFT_INSPECTOR_TEST_ROW names, or those of `npm test` if the
// variable says `quick`. Without the variable, a file runs whole.
import path from 'node:path';
import type { Context, Suite } from 'mocha';
import { findRow, readTable, ROOT } from './table.ts';

const wanted = process.env['RAFT_INSPECTOR_TEST_ROW'];

function listSuites(suite: Suite): Suite[] {
  return [suite, ...suite.suites.flatMap(listSuites)];
}

export const mochaHooks = {
  beforeAll(this: Context): void {
    const root = this.test?.parent;
    if (wanted === undefined || root === undefined) return;
    const rows = readTable();
    const unmatched = new Set(rows);
    const files = new Set<string>();
    for (const suite of listSuites(root))
      suite.tests = suite.tests.filter((test) => {
        const file = path.relative(ROOT, test.file ?? '');
        const row = findRow(rows, file, test.fullTitle());
        files.add(file);
        if (row !== undefined) unmatched.delete(row);
        return wanted === 'quick' ? (row?.tier ?? 'quick') === 'quick' : row?.id === wanted;
      });
    const empty = [...unmatched].find(({ file }) => files.has(file));
    if (empty !== undefined) throw new Error(`No test belongs to the row "${empty.id}" of test/tiers.txt.`);
  },
};
