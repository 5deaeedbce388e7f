// Writes the table of abilities in docs/stores.md from the matrix of the scenarios. Run it with `node --import tsx`.
// `--check` only compares and exits 1 on a difference.
import fs from 'node:fs';
import { withAbilityTable } from '../test/scenarios/matrix.ts';
import { writeOrCheck } from './manifest.mjs';

const page = fs.readFileSync(new URL('../docs/stores.md', import.meta.url), 'utf8');
writeOrCheck(new Map([['docs/stores.md', withAbilityTable(page)]]), [], 'abilities');
