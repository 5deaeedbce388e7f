// The files that repeat the version of package.json.
import fs from 'node:fs';
import path from 'node:path';

/** Each pattern matches only the version. `npm version` writes these. */
export const COPIES = [
  ['deploy/helm/raft-protect/Chart.yaml', /(?<=^version: ).+/m],
  ['deploy/helm/raft-protect/Chart.yaml', /(?<=^appVersion: ).+/m],
  ['deploy/kubernetes/statefulset.yaml', /(?<=image: raft-inspector:).+/],
];

/** These get the version in other ways. */
const OTHERS = [
  ['package-lock.json', /(?<="version": ")[^"]+/],
  ['CHANGELOG.md', /(?<=^## )\d\S+/m],
  ['man/raft-inspector.1', /(?<=^\.TH .*"raft\\-inspector )[^"]+/m],
];

export const UNRELEASED = /^## Unreleased$/m;

export function readVersion(root) {
  return JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8')).version;
}

/** One sentence for each place that has another version than package.json. */
export function findOtherVersions(root) {
  const version = readVersion(root);
  return [...COPIES, ...OTHERS].flatMap(([file, pattern]) => {
    // A man page escapes the hyphen of 1.0.0-rc.1.
    const found = pattern.exec(fs.readFileSync(path.join(root, file), 'utf8'))?.[0].replaceAll('\\', '');
    return found === version ? [] : [`${file} has ${found ?? 'no version'}, but package.json has ${version}.`];
  });
}
