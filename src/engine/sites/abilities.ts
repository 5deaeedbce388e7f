// What a platform can do for its servers. Workflows and operations ask this, and never which platform a host belongs to.

/** Has no optional field, so that the compiler makes a new platform answer every question. */
export interface Abilities {
  /** What reports call several such hosts. */
  readonly plural: 'hosts' | 'containers';
  /** Whether scripts see the server's machine: its paths, units, processes and static pods. */
  readonly showsMachine: boolean;
  /** Whether scripts, and the operator's shell, can run and copy the server's program, also while it is stopped. */
  readonly hasServerProgram: boolean;
  /** Whether a second server can run beside the first, without a network. */
  readonly isolatesServers: boolean;
  /** Whether the server's settings can be changed. If not, a new member learns from its first data who it is. */
  readonly changesSettings: boolean;
  /** Whether the data can always be listed while the server runs. A volume may be readable only after the stop. */
  readonly listsRunningData: boolean;
  /** Whether `Host.reach` uses the network of the server, also while that is stopped. */
  readonly sharesServerNetwork: boolean;
  /** Whether the address of a member can be given to `--host`. */
  readonly isNamedByAddress: boolean;
  /** Whether a server usually starts as soon as it is set up. Some products then found a cluster. */
  readonly startsWhenMade: boolean;
  /** Whether the cut of a restore drill can be lifted for one host alone. */
  readonly hasOwnCut: boolean;
}

/** A machine whose shell outlives the server. */
export const MACHINE_ABILITIES: Abilities = {
  plural: 'hosts',
  showsMachine: true,
  hasServerProgram: true,
  isolatesServers: true,
  changesSettings: true,
  listsRunningData: true,
  sharesServerNetwork: true,
  isNamedByAddress: true,
  startsWhenMade: false,
  hasOwnCut: true,
};

/** A pod or a container, whose scripts see the server's volumes and nothing else of it. */
export const CONTAINER_ABILITIES: Abilities = {
  plural: 'containers',
  showsMachine: false,
  hasServerProgram: false,
  isolatesServers: false,
  changesSettings: false,
  listsRunningData: false,
  sharesServerNetwork: false,
  isNamedByAddress: false,
  startsWhenMade: true,
  hasOwnCut: false,
};
