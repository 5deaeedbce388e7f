// npm run sbom [-- <file>]: writes a CycloneDX bill of materials of what users get (default: build/sbom.cdx.json), and
// exits 1 when a licence is not among the allowed ones. Needs a build.
import fs from 'node:fs';
import path from 'node:path';
import { isAllowed, shippedBom } from './shipped-packages.mjs';

const root = path.resolve(import.meta.dirname, '..');
const file = process.argv[2] ?? path.join(root, 'build/sbom.cdx.json');
const bom = shippedBom(root);
fs.mkdirSync(path.dirname(file), { recursive: true });
fs.writeFileSync(file, `${JSON.stringify(bom, null, 2)}\n`);

const refused = bom.components.filter((component) => !isAllowed(component));
for (const { name, version, licenses } of refused)
  console.error(`${name} ${version}: licence not allowed: ${JSON.stringify(licenses ?? 'none declared')}`);
console.log(
  `${path.relative('.', file)}: ${bom.components.length} packages, ${refused.length} with a licence that is not allowed`,
);
process.exitCode = refused.length > 0 ? 1 : 0;
