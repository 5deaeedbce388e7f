import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../helpers/cli.ts';
import { BUGS_BY_MECHANISM, PLANTED_BUGS } from './all.ts';

const FINDINGS = path.join(ROOT, 'test/testdata/sim/planted-bugs.json');
export const PAGE = path.join(ROOT, 'docs/engine/planted-bugs.md');

/** A seed and the rule that it found broken, or a test by its full title and the directory of its file. */
export type Witness =
  | { readonly seed: number; readonly rule: string }
  | { readonly directory: string; readonly test: string };

/** What catches a bug. `isHarmless`: only when it is planted together with those that remove the second safeguard. */
export type Finding = Witness & { readonly isHarmless?: true };

export type Findings = Readonly<Record<string, Finding>>;

export function readFindings(): Findings {
  return JSON.parse(fs.readFileSync(FINDINGS, 'utf8')) as Findings;
}

/** Records one finding, drops those of bugs that no longer exist, and updates the page. */
export function writeFinding(id: string, finding: Finding): void {
  const findings = { ...readFindings(), [id]: finding };
  const lines = Object.keys(PLANTED_BUGS)
    .filter((bug) => bug in findings)
    .map((bug) => `  "${bug}": ${JSON.stringify(findings[bug])}`);
  fs.writeFileSync(FINDINGS, `{\n${lines.join(',\n')}\n}\n`);
  const page = fs.readFileSync(PAGE, 'utf8');
  fs.writeFileSync(PAGE, page.replace(/^\| mechanism .*\n(\|.*\n)*/m, renderResult(findings)));
}

export function renderFinding(finding: Finding): string {
  const witness = 'seed' in finding ? `seed ${finding.seed} (${finding.rule})` : `the test "${finding.test}"`;
  return finding.isHarmless ? `${witness}, once its second safeguard is removed` : witness;
}

/** The table of the page. */
export function renderResult(findings: Findings): string {
  const kindOf = (finding: Finding | undefined): string =>
    finding === undefined ? 'open' : finding.isHarmless ? 'harmless' : 'seed' in finding ? 'seed' : 'test';
  const rows = Object.entries({ ...BUGS_BY_MECHANISM, '**all**': PLANTED_BUGS }).map(([mechanism, bugs]) => {
    const kinds = Object.keys(bugs).map((id) => kindOf(findings[id]));
    const counts = ['seed', 'test', 'harmless'].map((wanted) => kinds.filter((kind) => kind === wanted).length);
    return `| ${mechanism} | ${kinds.length} | ${counts.join(' | ')} |\n`;
  });
  return `| mechanism | bugs | caught by a seed | caught by a test | harmless |\n|---|---|---|---|---|\n${rows.join('')}`;
}
