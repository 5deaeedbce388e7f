// What users get: the packages that npm installs with the tool, and those that the build put into the bundle. npm takes the
// latter for development tools, so `npm sbom --omit dev` and `npm audit --omit dev` would miss most of the product.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';

/** Permissive licences that ask for nothing but their notice, which dist/licences.txt carries. */
const ALLOWED = new Set([
  'MIT',
  'ISC',
  'Apache-2.0',
  '0BSD',
  'BSD-2-Clause',
  'BSD-3-Clause',
  'BlueOak-1.0.0',
  'CC0-1.0',
]);

const readJson = (root, file) => JSON.parse(fs.readFileSync(path.join(root, file), 'utf8'));

/** `name@version` by directory below the root. */
export function shippedPackages(root) {
  const bundled = readJson(root, 'dist/bundled.json');
  return new Map(
    Object.entries(readJson(root, 'package-lock.json').packages)
      .filter(([directory, { dev }]) => directory !== '' && (dev !== true || bundled.includes(directory)))
      .map(([directory, { name, version }]) => [
        directory,
        `${name ?? directory.split('node_modules/').at(-1)}@${version}`,
      ]),
  );
}

export function shippedBom(root) {
  const words = ['sbom', '--sbom-format=cyclonedx', '--sbom-type=application', '--package-lock-only', '--include=dev'];
  const bom = JSON.parse(execFileSync('npm', words, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 }));
  const { component } = bom.metadata;
  const kept = new Set([component['bom-ref'], ...shippedPackages(root).values()]);
  return {
    ...bom,
    // npm names it after the directory of the checkout.
    metadata: { ...bom.metadata, component: { ...component, name: readJson(root, 'package.json').name } },
    components: bom.components
      .filter((entry) => kept.has(entry['bom-ref']))
      .map((entry) => ({ ...entry, properties: [] })),
    dependencies: bom.dependencies
      .filter(({ ref }) => kept.has(ref))
      .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((other) => kept.has(other)) })),
  };
}

/** Every licence that is named has to be allowed, alternatives too: a person decides about anything else. */
export function isAllowed({ licenses = [] }) {
  const names = licenses.flatMap(({ license, expression }) =>
    (expression ?? license.id ?? license.name).replace(/[()]/g, '').split(/ (?:AND|OR) /),
  );
  return names.length > 0 && names.every((name) => ALLOWED.has(name));
}

/** What the output of `npm audit --json` says about shipped packages; `advisories` is null when npm could not look. */
export function auditOf(output, shipped) {
  let report;
  try {
    report = JSON.parse(output);
  } catch {
    return { advisories: null, reason: 'npm gave no report' };
  }
  if (report.vulnerabilities === undefined) return { advisories: null, reason: report.message ?? 'npm gave no report' };
  const affected = Object.values(report.vulnerabilities).filter(({ nodes }) => nodes.some((node) => shipped.has(node)));
  return { advisories: affected.flatMap(({ via }) => via.filter((cause) => typeof cause === 'object')) };
}
