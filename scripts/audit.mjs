// npm run audit: known vulnerabilities in what users get. Exit 1 for a high or critical one. When the registry cannot be
// asked it says so, and exits 0 unless --strict is given. Needs a build.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { auditOf, shippedPackages } from './shipped-packages.mjs';

const root = path.resolve(import.meta.dirname, '..');
const shipped = shippedPackages(root);
// In offline mode npm reports no vulnerabilities without having looked.
const words = ['audit', '--json', '--include=dev', '--no-offline', '--fetch-retries=0'];
const { stdout } = spawnSync('npm', words, { cwd: root, encoding: 'utf8', timeout: 30_000, maxBuffer: 2 ** 26 });
const { advisories, reason } = auditOf(stdout ?? '', shipped);

if (advisories === null) {
  console.log(`NOT AUDITED: ${shipped.size} packages could not be looked up (${reason})`);
  process.exitCode = process.argv.includes('--strict') ? 1 : 0;
} else {
  for (const { severity, name, title, url } of advisories) console.log(`${severity}  ${name}  ${title}  ${url}`);
  console.log(`${shipped.size} packages audited, ${advisories.length} advisories`);
  process.exitCode = advisories.some(({ severity }) => severity === 'high' || severity === 'critical') ? 1 : 0;
}
