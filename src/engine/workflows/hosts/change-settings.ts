import type { HostServer } from './find-server.ts';

/** New values by the names of the settings. Null removes a setting. */
export type SettingChanges = ReadonlyMap<string, string | null>;

/**
 * Changes the settings with which a server starts next, in the place where the server reads them. The host keeps the
 * first version of each file under `changeId`, however often this is called. Returns the files that were changed.
 */
export declare function changeSettings(
  server: HostServer,
  changeId: string,
  changes: SettingChanges,
): Promise<string[]>;

/** Brings back the files from before a change. It does nothing if the host does not know the change. */
export declare function undoSettingsChange(server: HostServer, changeId: string): Promise<string[]>;
