import { isDeepStrictEqual } from 'node:util';
import { CheckFailedError, UsageError } from '../../../errors.ts';
import { restoreSettingsFiles, writeSettingsFile } from '../settings-files.ts';
import { type FileSetting, splitItems } from '../../../model/host-rules.ts';
import { isRecord } from '../../../model/is-record.ts';
import { showList } from '../../../model/measure-words.ts';
import type { TracedSettings } from '../read-settings.ts';
import { parseDocument } from '../documents.ts';
import type { ServerFiles } from '../files.ts';
import { HostFiles } from '../host-files.ts';
import { LISTS } from '../launch.ts';
import type { HostServer } from '../../servers/find-server.ts';
import { kindNamed } from '../../servers/find/kinds.ts';
import { readSource, type SettingsSource } from '../../servers/find/source.ts';
import { CannotChangeError, type Cause, findCause, holderOf, startCommandCause } from './causes.ts';
import { Draft } from './draft.ts';
import { addSetting, changeConfiguration, changeFlag, changeVariable, type Editing, variableFor } from './edits.ts';

/** New values by the names of the settings. Null removes a setting. A list gets the items that it lacks. */
export type SettingChanges = ReadonlyMap<string, string | null>;

/**
 * Changes the settings with which a server starts next, in the place where the server reads them. The host keeps the
 * first version of each file under `changeId`, however often this is called. Returns the files that were changed.
 * @throws {CannotChangeError} If a setting cannot be changed. That is found out before any file is written.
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
        throw new CannotChangeError(server.host.name, name, value, {
          file: holderOf(read, fresh, name),
          reason: 'it was written, but has no effect',
        });
  });
  return written;
}

/** Brings back the files from before a change. It does nothing if the host does not know the change. */
export async function undoSettingsChange({ host }: HostServer, changeId: string): Promise<string[]> {
  return restoreSettingsFiles(host, changeId);
}

/** The settings of a container belong to whatever has made it, which would see a change as drift. */
export function fixedSettingsError({ host, foundIn }: HostServer, changes: SettingChanges): CheckFailedError {
  const edits = [...changes].map(([name, value]) => (value === null ? `remove ${name}` : `set ${name} to ${value}`));
  return new CheckFailedError(
    `the settings of ${foundIn} on ${host.name} have to change, and this tool does not change those of a container`,
    `Where the container is defined, ${showList(edits)}. Then run the same command again`,
  );
}

export function sourceOf({ source, foundIn }: HostServer): SettingsSource {
  return source ?? { file: foundIn };
}

/**
 * Makes one change in a draft. It tries the places of a setting one by one, until the server would read the new value.
 * Call it inside `HostFiles.resolve`.
 * @throws {CannotChangeError} The draft may then hold a part of the edit.
 */
export async function draftChange(server: HostServer, draft: Draft, name: string, value: string | null): Promise<void> {
  const [source, kind] = [sourceOf(server), kindNamed(server.product.name)];
  const before = await readSource(source, draft);
  const refusal = (cause?: Cause): CannotChangeError =>
    new CannotChangeError(server.host.name, name, value, cause ?? findCause(source, before, draft, name));
  const { fixed = [], settings = server.settings } = server.nextStart ?? {};
  if (fixed.includes(name)) {
    if (hasValue(settings, name, value)) return;
    throw refusal(startCommandCause(before));
  }
  if (await holds(server, before, draft, name, value)) return;
  // What the script that starts a server sets itself may override the environment file.
  if ('command' in source && !before.origin.isFileOnly && source.command.variables[variableFor(kind, name) ?? ''])
    throw refusal(startCommandCause(before));
  const file = holderOf(before, draft, name);
  const reread = (): Promise<TracedSettings> =>
    readSource(source, draft).catch((error: unknown) => {
      if (!(error instanceof UsageError)) throw error;
      throw refusal({ file, reason: `the file could not be read after that (${error.message})` });
    });
  const setting = kind.installation.inFile(name, value, before.settings);
  let read = before;
  for (const step of editSteps(before, setting)) {
    await step({ draft, kind, read, reread, name, value });
    read = await reread();
    if (!(await holds(server, read, draft, name, value))) continue;
    const other = findSideEffect(before, read, name, setting);
    if (other === null) return;
    throw refusal({ file, reason: `${other} would change with it` });
  }
  throw refusal();
}

function editSteps({ origin }: TracedSettings, setting: FileSetting): ((editing: Editing) => Promise<void>)[] {
  const inFiles = (editing: Editing): Promise<void> => changeConfiguration(editing, setting);
  if (origin.isFileOnly) return [inFiles];
  return Array.isArray(setting.value) ? [inFiles, addListFlags] : [changeVariable, changeFlag, inFiles, addSetting];
}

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
  return hasValue(settings, name, value);
}

/** A list has a value if it has all its items. */
function hasValue(settings: ReadonlyMap<string, string>, name: string, value: string | null): boolean {
  const now = settings.get(name) || null;
  if (value === null || !LISTS.includes(name)) return now === value;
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
