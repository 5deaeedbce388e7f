import { type Command, type Interfaces, Plugin } from '@oclif/core';
import type { Carried } from './main.ts';

/** What a program knows of its package when its commands are inside it. */
export interface Cargo {
  readonly root: string;
  readonly pjson: Interfaces.PJSON;
  readonly manifest: Interfaces.Manifest;
  load(id: string): Promise<{ default: unknown }>;
}

/** The commands in the form in which the framework reads them from a package. */
export async function carriedCommands(cargo: Cargo): Promise<Carried> {
  const { root, pjson, manifest } = cargo;
  const { commands: _directory, ...oclif } = pjson.oclif;
  const plugin = new Plugin({ root, isRoot: true, ignoreManifest: true, pjson: { ...pjson, oclif } });
  await plugin.load();
  plugin.commands = Object.values(manifest.commands).map(({ id, ...command }) => ({
    id,
    ...command,
    load: async () => Object.assign((await cargo.load(id)).default as Command.Class, { id, plugin }),
  }));
  return { plugins: new Map([[plugin.name, plugin]]) };
}
