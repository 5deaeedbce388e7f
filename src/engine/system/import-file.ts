import path from 'node:path';
import { pathToFileURL } from 'node:url';

/** Imports a JavaScript module of the user. The single executable has its own version of this file. */
export function importFile(file: string): Promise<unknown> {
  return import(pathToFileURL(path.resolve(file)).href);
}
