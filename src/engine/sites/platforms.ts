// The registry of platforms. A workflow finds and changes a server through these functions, whatever it runs on.
import type { FindCopyPlace } from './copy/place.ts';
import type { Cut } from './cut/cut.ts';
import type { Host } from './host.ts';
import type { Transport } from './transport.ts';
import { BUILT_IN_TRANSPORTS, registerTransport, transportOf } from './transports.ts';
import * as settingsFiles from './settings/change/change-settings.ts';
import type { HostServer } from './servers/find-server.ts';
import * as linuxHost from './servers/find-server.ts';
import { findServerInContainer, findServerOrContainer } from './servers/find/container.ts';
import { findServerInPod } from './servers/find/pod.ts';

/**
 * A kind of place in which servers run, such as machines that ssh reaches. The server that it finds brings its own
 * `Service`, and the host on which its data can be read, which need not be the one that runs it.
 */
export interface Platform extends Transport {
  /**
   * Finds the server of a target, whether it runs or not, and changes nothing.
   * @throws {HostError} If the host cannot be used.
   * @throws {UsageError} If there is no server, or there are several.
   */
  readonly findServer: (host: Host, hints: linuxHost.ServerHints) => Promise<HostServer>;
  /**
   * Changes the settings with which a server starts next, and keeps the first ones under `changeId`.
   * @returns The files or objects that were changed.
   * @throws {CheckFailedError} Before anything is written, if a setting cannot be changed.
   */
  readonly changeSettings: (
    server: HostServer,
    changeId: string,
    changes: settingsFiles.SettingChanges,
  ) => Promise<string[]>;
  /** Brings back the settings from before a change. It does nothing if the change is unknown. */
  readonly undoSettingsChange: (server: HostServer, changeId: string) => Promise<string[]>;
  /** Loads the way in which a restore drill cuts its servers off. */
  readonly loadCut: () => Promise<Cut>;
  readonly findCopyPlace: FindCopyPlace;
}

/** For a machine whose shell outlives the server, and which keeps the settings in files: units, static pods and scripts. */
export const SERVERS_ON_LINUX: Omit<Platform, keyof Transport> = {
  findServer: linuxHost.findServer,
  changeSettings: settingsFiles.changeSettings,
  undoSettingsChange: settingsFiles.undoSettingsChange,
  loadCut: async () => (await import('./cut/host-cut.ts')).HOST_CUT,
  findCopyPlace: async (...given) => (await import('./copy/on-host.ts')).findPlaceOnHost(...given),
};

const BUILT_IN: Record<keyof typeof BUILT_IN_TRANSPORTS, Platform> = {
  ssh: {
    ...BUILT_IN_TRANSPORTS.ssh,
    ...SERVERS_ON_LINUX,
    findServer: (host, hints) => findServerOrContainer(linuxHost.findServer, host, hints),
  },
  kubernetes: {
    ...BUILT_IN_TRANSPORTS.kubernetes,
    ...SERVERS_ON_LINUX,
    findServer: findServerInPod,
    loadCut: async () => (await import('./kubernetes/cut.ts')).POD_CUT,
    findCopyPlace: async (...given) => (await import('./copy/in-pod.ts')).findPlaceInPod(...given),
  },
  containers: {
    ...BUILT_IN_TRANSPORTS.containers,
    ...SERVERS_ON_LINUX,
    findServer: findServerInContainer,
    loadCut: async () => (await import('./containers/cut.ts')).CONTAINER_CUT,
    findCopyPlace: async (...given) => (await import('./copy/in-container.ts')).findPlaceInContainer(...given),
  },
};

const platforms = new Map(Object.values(BUILT_IN).map((platform) => [platform.scheme, platform]));

/** Adds a platform that is not built in. Returns the function that removes it again. */
export function registerPlatform(platform: Platform): () => void {
  const removeTransport = registerTransport(platform);
  platforms.set(platform.scheme, platform);
  return () => {
    platforms.delete(platform.scheme);
    removeTransport();
  };
}

export function platformOf({ target }: Pick<Host, 'target'>): Platform {
  const platform = platforms.get(transportOf(target).scheme);
  if (platform === undefined) throw new Error(`${target} has a transport, but no platform`);
  return platform;
}

export const findServer: Platform['findServer'] = (host, hints) => platformOf(host).findServer(host, hints);

/** The way in which a restore drill cuts these servers off. There has to be at least one. */
export function loadCut(servers: readonly HostServer[]): Promise<Cut> {
  return platformOf((servers[0] as HostServer).host).loadCut();
}

export const findCopyPlace: FindCopyPlace = (server, needs) => platformOf(server.host).findCopyPlace(server, needs);

export const changeSettings: Platform['changeSettings'] = async (server, changeId, changes) => {
  if (!server.host.abilities.changesSettings) throw settingsFiles.fixedSettingsError(server, changes);
  return platformOf(server.host).changeSettings(server, changeId, changes);
};

export const undoSettingsChange: Platform['undoSettingsChange'] = async (server, changeId) =>
  server.host.abilities.changesSettings ? platformOf(server.host).undoSettingsChange(server, changeId) : [];
