import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../helpers/cli.ts';
import { BUGS_BY_MECHANISM, PLANTED_BUGS } from './all.ts';
import { type Finding, huntOne } from './hunt.ts';

const FINDINGS = path.join(ROOT, 'test/testdata/sim/planted-bugs.json');
export const PAGE = path.join(ROOT, 'docs/planted-bugs.md');

export type Findings = Readonly<Record<string, Finding>>;

export function readFindings(): Findings {
  return fs.existsSync(FINDINGS) ? (JSON.parse(fs.readFileSync(FINDINGS, 'utf8')) as Findings) : {};
}

/** Keeps what is known of bugs that still exist, in the order of the page. */
function writeFindings(findings: Findings): void {
  const kept = Object.keys(PLANTED_BUGS).flatMap((id) => (findings[id] === undefined ? [] : [[id, findings[id]]]));
  fs.writeFileSync(FINDINGS, `${JSON.stringify(Object.fromEntries(kept), null, 2)}\n`);
  fs.writeFileSync(PAGE, renderFindings(findings));
}

/**
 * Hunts each bug up to `seeds` seeds and writes down what became of it, after each one: a run that is broken off is not
 * lost. @param anew Looks whether what earlier runs found out is still so.
 */
export async function huntAll(options: {
  readonly ids: readonly string[];
  readonly seeds: number;
  readonly anew: boolean;
  readonly tell: (line: string) => void;
}): Promise<number> {
  let open = 0;
  for (const id of options.ids) {
    const finding = await huntOne(id, options.seeds, readFindings()[id] ?? null, options.anew);
    writeFindings({ ...readFindings(), [id]: finding });
    if (isOpen(id, finding)) open += 1;
    options.tell(`${id}: ${becameOf(id, finding)}, seed ${(finding.caught ?? finding.unguarded)?.seed ?? 'none'}`);
  }
  return open;
}

/** Neither caught nor shown to be harmless. */
export function isOpen(id: string, { caught, unguarded }: Finding): boolean {
  return caught === null && (unguarded === null || PLANTED_BUGS[id]?.harmless === undefined);
}

/** What caught it, or why nothing has to; seeds and steps stand beside it. */
function becameOf(id: string, { caught, unguarded, seeds }: Finding): string {
  if (caught !== null) return caught.rule;
  const { harmless } = PLANTED_BUGS[id] ?? {};
  if (harmless === undefined || unguarded === null) return `**not caught** in ${seeds} seeds`;
  const guards = harmless.without.map((other) => `\`${other}\``).join(' and ');
  return `harmless: ${harmless.why}. Together with ${guards}: ${unguarded.rule}`;
}

function rowOf(id: string, what: string, finding: Finding | undefined): string {
  if (finding === undefined) return `| \`${id}\` | ${what} | not run yet | | |`;
  const where = finding.caught ?? finding.unguarded;
  return `| \`${id}\` | ${what} | ${becameOf(id, finding)} | ${where?.seed ?? ''} | ${where?.events ?? ''} |`;
}

export function renderFindings(findings: Findings): string {
  const all = Object.keys(PLANTED_BUGS).map((id) => [id, findings[id]] as const);
  const count = (is: (id: string, finding: Finding) => boolean): number =>
    all.filter(([id, finding]) => finding !== undefined && is(id, finding)).length;
  const caught = count((_, finding) => finding.caught !== null);
  const open = count(isOpen);
  const harmless = count((id, finding) => finding.caught === null && !isOpen(id, finding));
  const unknown = all.length - caught - open - harmless;
  const lines = [
    '# Planted bugs',
    '',
    'These bugs measure how much the [simulator](simulator.md) detects. Each one is planted in the engine by itself, and seeds are run until a checker',
    'fails. The source files are not changed, because the edit is made while they are bundled for the run. `npm run sim:bugs` runs them and writes this page.',
    '`steps` counts the events of that run up to the failure. Seeds and steps change with the engine and the simulator, so `--anew` runs each bug again, beginning with',
    'the seed that is named here.',
    '',
    `${all.length} bugs: ${caught} caught, ${harmless} harmless because a second safeguard covers them, ${open} not caught${unknown > 0 ? `, ${unknown} not run yet` : ''}.`,
    'A harmless bug is planted again together with another one that removes this safeguard, and must then be caught.',
    'The ids I1 to I24 are explained in [CONTRIBUTING.md](../CONTRIBUTING.md#invariants-of-the-embedded-engine).',
  ];
  for (const [mechanism, bugs] of Object.entries(BUGS_BY_MECHANISM)) {
    lines.push(
      '',
      `## ${mechanism[0]?.toUpperCase()}${mechanism.slice(1)}`,
      '',
      '| id | what the engine does wrong | caught by | seed | steps |',
      '|---|---|---|---|---|',
    );
    for (const [id, { what }] of Object.entries(bugs)) lines.push(rowOf(id, what, findings[id]));
  }
  return `${lines.join('\n')}\n`;
}
