import type { Bed } from './bed.ts';
import type { Disk } from './disk.ts';

/** Sets one product up on the machines of a bed, and talks to it without the tool. */
export interface Installer {
  /** The hosts are called `<name>-1` and so on. */
  readonly name: string;
  /** The name of its service, without `.service`. */
  readonly service: string;
  readonly dataDir: string;
  /** The file or directory with its settings, as `--from` takes it. */
  readonly settings: string;
  /** Why its programs cannot be had; null if they can. */
  missing(): string | null;
  /** Installs the server on host `n`. It starts at boot if `isEnabled`. */
  installHost(bed: Bed, disk: Disk, n: number, isEnabled: boolean): void | Promise<void>;
  installLaptop(bed: Bed, disk: Disk): void | Promise<void>;
  /** Set if the servers must not start at the first boot, because `initialize` starts them. */
  readonly needsInitializeToStart?: boolean;
  /** Runs once after the first boot, before the cluster has to be healthy. */
  initialize?(bed: Bed): Promise<void>;
  /** Does what an operator has to do after each start of a server. */
  afterStart?(bed: Bed, n: number): Promise<void>;
  /** Where host `n` takes clients. */
  endpoint(bed: Bed, n: number): string;
  /** The variables with the certificates and the token of the laptop's user. */
  credentials(bed: Bed): Record<string, string>;
  put(bed: Bed, n: number, key: string, value: string): Promise<void>;
  /** What `put` has written, as far as possible from the copy of host `n` itself. */
  readAll(bed: Bed, n: number): Promise<Record<string, string>>;
  /** @throws Unless each of the hosts serves, and they are exactly the voters. */
  checkHealth(bed: Bed, hosts: readonly number[]): Promise<void>;
}
