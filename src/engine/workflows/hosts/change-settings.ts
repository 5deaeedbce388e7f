import { isDeepStrictEqual } from 'node:util';
import { CheckFailedError } from '../../errors.ts';
import { restoreSettingsFiles, writeSettingsFile } from '../../hosts/settings-files.ts';
import { type FileSetting, splitItems } from '../../model/host-rules.ts';
import { isRecord } from '../../model/is-record.ts';
import type { TracedSettings } from '../../places/from.ts';
import { parseDocument } from '../../places/from/documents.ts';
import type { ServerFiles } from '../../places/from/files.ts';
import { HostFiles } from '../../places/from/host-files.ts';
import type { HostServer } from './find-server.ts';
import { kindNamed } from './find/kinds.ts';
import { readSource, type SettingsSource } from './find/source.ts';
import { Draft } from './settings/draft.ts';
import {
  addSetting,
  changeConfiguration,
  changeFlag,
  changeVariable,
  type Editing,
  variableFor,
} from './settings/edits.ts';

/** New values by the names of the settings. Null removes a setting. A list gets the items that it lacks. */
export type SettingChanges = ReadonlyMap<string, string | null>;

/**
 * Changes the settings with which a server starts next, in the place where the server reads them. The host keeps the
 * first version of each file under `changeId`, however often this is called. Returns the files that were changed.
 * @throws {CheckFailedError} If a setting cannot be changed. That is found out before any file is written.
 */
export async function changeSettings(server: HostServer, changeId: string, changes: SettingChanges): Promise<string[]> {
  const files = new HostFiles(server.host);
  const planned = await files.resolve(async () => {
    const draft = new Draft(files);
    for (const [name, value] of changes) await draftChange(server, draft, name, value);
    return draft.changes();
  });
  const written: string[] = [];
  for (const change of planned) written.push(await writeSettingsFile(server.host, changeId, change));
  if (written.length === 0) return written;

  const fresh = new HostFiles(server.host);
  await fresh.resolve(async () => {
    const read = await readSource(sourceOf(server), fresh);
    for (const [name, value] of changes)
      if (!(await holds(server, read, fresh, name, value)))
        throw cannotChange(server, name, value, 'it was written, but has no effect');
  });
  return written;
}

/** Brings back the files from before a change. It does nothing if the host does not know the change. */
export function undoSettingsChange(server: HostServer, changeId: string): Promise<string[]> {
  return restoreSettingsFiles(server.host, changeId);
}

function sourceOf({ source, foundIn }: HostServer): SettingsSource {
  return source ?? { file: foundIn };
}

/** Tries the places of a setting one by one, until the server would read the new value. */
async function draftChange(server: HostServer, draft: Draft, name: string, given: string | null): Promise<void> {
  const [source, kind] = [sourceOf(server), kindNamed(server.product.name)];
  const reread = (): Promise<TracedSettings> => readSource(source, draft);
  const before = await reread();
  if (await holds(server, before, draft, name, given)) return;
  // What the script that starts a server sets itself may override the environment file.
  if ('command' in source && !before.origin.isFileOnly && source.command.variables[variableFor(kind, name) ?? ''])
    throw cannotChange(server, name, given, BY_SCRIPT);
  const setting = kind.installation.inFile(name, given, before.settings);
  const inFiles = (editing: Editing): Promise<void> => changeConfiguration(editing, setting);
  const isList = Array.isArray(setting.value);
  const steps = before.origin.isFileOnly
    ? [inFiles]
    : isList
      ? [inFiles, addListFlags]
      : [changeVariable, changeFlag, inFiles, addSetting];
  let read = before;
  for (const step of steps) {
    await step({ draft, kind, read, reread, name, value: given });
    read = await reread();
    if (!(await holds(server, read, draft, name, given))) continue;
    const other = findSideEffect(before, read, name, setting);
    if (other === null) return;
    throw cannotChange(server, name, given, `${other} would change with it`);
  }
  throw cannotChange(
    server,
    name,
    given,
    'command' in source ? BY_SCRIPT : 'it is written in a form that this tool cannot edit',
  );
}

const BY_SCRIPT = 'it comes from the command that starts the server';

/** A list that flags give is extended by more flags. */
async function addListFlags(editing: Editing): Promise<void> {
  const present = splitItems(editing.read.settings.get(editing.name));
  const [item] = splitItems(editing.value).filter((each) => !present.includes(each));
  if (item === undefined) return;
  await addSetting({ ...editing, value: item, isRepeated: true });
  const read = await editing.reread();
  if (splitItems(read.settings.get(editing.name)).includes(item)) await addListFlags({ ...editing, read });
}

async function holds(
  server: HostServer,
  { settings, origin }: TracedSettings,
  files: ServerFiles,
  name: string,
  value: string | null,
): Promise<boolean> {
  const { program, installation } = kindNamed(server.product.name);
  const setting = installation.inFile(name, value, settings);
  const [file] = origin.configurations;
  if (origin.isFileOnly && program.configFiles !== 'merged' && file !== undefined) {
    const document = await parseDocument(files.read(file), file, program.grammar);
    const found = setting.path.reduce((holder, key) => (isRecord(holder) ? holder[key] : undefined), document);
    return isDeepStrictEqual(found ?? null, setting.value);
  }
  const now = settings.get(name) || null;
  if (!Array.isArray(setting.value)) return now === value;
  return splitItems(value).every((item) => splitItems(now).includes(item));
}

/** Returns another setting that an edit has changed, as it would if a variable were used twice. */
function findSideEffect(
  before: TracedSettings,
  after: TracedSettings,
  name: string,
  { path }: FileSetting,
): string | null {
  const own = [name, ...path].map((key) => key.toLowerCase().replaceAll(/[-_]/g, ''));
  const isOwn = (key: string): boolean => own.includes(key.toLowerCase().replace(/^.*\./, '').replaceAll('-', ''));
  return [...before.settings].find(([key, value]) => !isOwn(key) && after.settings.get(key) !== value)?.[0] ?? null;
}

function cannotChange(
  { host, foundIn }: HostServer,
  name: string,
  value: string | null,
  reason: string,
): CheckFailedError {
  const [verb, hint] = value === null ? ['remove', `Remove ${name}`] : ['set', `Set ${name} to ${value}`];
  return new CheckFailedError(
    `cannot ${verb} ${name} for the server of ${host.name}:${foundIn}: ${reason}`,
    `${hint} there by hand, then run the same command again`,
  );
}
