// Tells builds of one version apart: eight digits of what all sources hash to. Members report them behind their version.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';

export function buildId(root) {
  const hash = crypto.createHash('sha256');
  const files = fs.readdirSync(path.join(root, 'src'), { recursive: true, encoding: 'utf8' });
  for (const file of files.filter((name) => /\.(ts|sh)$/.test(name)).sort())
    hash.update(`${file.replaceAll(path.sep, '/')}\0`).update(fs.readFileSync(path.join(root, 'src', file)));
  return hash.digest('hex').slice(0, 8);
}
