import { getAsset } from 'node:sea';
import type { Interfaces } from '@oclif/core';
import { loadBundledCommands, type BundledCommands, type BundledPackage } from '../cli/main.ts';

/** Where the package would lie if it were installed: nothing is read there. */
export const PACKAGE = '/raft-inspector/';

export function packageJson(): Interfaces.PJSON {
  return JSON.parse(getAsset('package.json', 'utf8')) as Interfaces.PJSON;
}

/** The build sets this to a function that imports the file which the manifest names for a command. */
declare const __RAFT_INSPECTOR_LOAD_COMMAND__: BundledPackage['load'];

/** The commands inside the executable. */
export function carriedParts(): Promise<BundledCommands> {
  return loadBundledCommands({
    root: PACKAGE,
    pjson: packageJson(),
    manifest: JSON.parse(getAsset('oclif.manifest.json', 'utf8')) as Interfaces.Manifest,
    load: __RAFT_INSPECTOR_LOAD_COMMAND__,
  });
}
