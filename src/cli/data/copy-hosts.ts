// The servers beside which the copy of `snapshot rehearse` may run. No host is called unless this machine cannot run it.
import type { CopyHosts } from '../../engine/operations/rehearse/copy-elsewhere.ts';
import type { Product } from '../../engine/products/product.ts';
import { hostFlags, liveFlags, type LiveFlagValues, namesHosts } from '../cluster/live-flags.ts';
import type { Values } from '../flags/common.ts';
import type { OpenedHosts } from '../flags/hosts.ts';
import { showWarning } from '../frame/output-options.ts';

export const copyHostFlags = { profile: liveFlags.profile, ...hostFlags };

export class CopyHostsOpener {
  private opened: OpenedHosts | null = null;
  private found: Promise<CopyHosts | null> | undefined;

  /** A profile in the environment counts only for a shell, so that a periodic test never moves to production unasked. */
  from(flags: Values<typeof copyHostFlags> & { readonly shell?: boolean }) {
    if (!flags.shell && !namesHosts(flags) && flags.profile === undefined) return null;
    return (product: Product | null) => (this.found ??= this.open(flags, product));
  }

  async close(): Promise<void> {
    await this.opened?.close();
  }

  private async open(flags: Values<typeof copyHostFlags>, product: Product | null): Promise<CopyHosts | null> {
    const { openHosts } = await import('../flags/hosts.ts');
    const { findServers } = await import('../../engine/sites/servers/usable-servers.ts');
    // That token is the copy's, and may come from a pipe that has been read.
    this.opened = await openHosts({
      ...flags,
      'token-file': undefined,
      'cluster-kind': product?.name,
    } as LiveFlagValues);
    if (this.opened === null) return null;
    const { hosts, hints, access } = this.opened;
    const { servers, unusable } = await findServers(hosts, { ...hints, mayLack: 'data' });
    for (const { error } of unusable) showWarning(error.message);
    return { servers, access };
  }
}
