/** Filled in by the build. */
declare const __RAFT_INSPECTOR_BUILD__: string | undefined;

/**
 * `0.1.0+5f2c91d0`: two builds from source may have the same version, and an upgrade has to tell their members apart.
 */
export function buildVersion(version: string): string {
  return typeof __RAFT_INSPECTOR_BUILD__ === 'string' ? `${version}+${__RAFT_INSPECTOR_BUILD__}` : version;
}
