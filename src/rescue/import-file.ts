// Stands in for engine/system/import-file.ts. The executable is a script from a code cache, which lacks import().
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import vm from 'node:vm';

export function importFile(file: string): Promise<unknown> {
  const load = vm.runInThisContext('(url) => import(url)', {
    importModuleDynamically: vm.constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
  }) as (url: string) => Promise<unknown>;
  return load(pathToFileURL(path.resolve(file)).href);
}
