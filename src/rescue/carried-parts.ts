import { getAsset } from 'node:sea';
import type { Interfaces } from '@oclif/core';
import { loadBundledCommands, type BundledCommands } from '../cli/main.ts';

/** Where the package would lie if it were installed: nothing is read there. */
export const PACKAGE = '/raft-inspector/';

export function packageJson(): Interfaces.PJSON {
  return JSON.parse(getAsset('package.json', 'utf8')) as Interfaces.PJSON;
}

/** The commands inside the executable. */
export function carriedParts(): Promise<BundledCommands> {
  return loadBundledCommands({
    root: PACKAGE,
    pjson: packageJson(),
    manifest: JSON.parse(getAsset('oclif.manifest.json', 'utf8')) as Interfaces.Manifest,
    // The build finds every file that this pattern can mean.
    load: (id) => import(`../commands/${id.replaceAll(':', '/')}.ts`),
  });
}
