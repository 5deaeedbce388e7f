import net from 'node:net';
import { readHostAddresses } from '../../../hosts/addresses.ts';
import { showList } from '../../../model/measure-words.ts';
import { shellScript } from '../../../system/shell-script.ts';
import type { HostServer } from '../../hosts/find-server.ts';
import { BLOCK_PRIORITY, hostPart } from './returning-voters.ts';

/**
 * Lifts the blocks that `describeReturningVoters` has advised against a host, which could not join otherwise. Its old
 * data must have been set aside. Other rules of the members are left alone.
 * @param address The peer address in the joiner's settings.
 * @returns What was lifted, for the detail of a step; nothing if no member blocked the host.
 */
export async function liftBlocks(
  joiner: HostServer,
  address: string | null,
  members: readonly HostServer[],
): Promise<string[]> {
  if (Object.values(joiner.product.recovery.returningVoters).every(({ areIgnored }) => areIgnored)) return [];
  const known = [...(await readHostAddresses(joiner.host)), hostPart(address ?? '') ?? ''];
  const addresses = [...new Set(known.filter((each) => net.isIP(each) !== 0))];
  const script = shellScript('workflows/recover/run/shell/lift-blocks.sh');
  const lifted = await Promise.all(
    members.map(async ({ host }) => {
      const { stdout } = await host.run(script, [String(BLOCK_PRIORITY), ...addresses]);
      return stdout.trim() === '' ? [] : [host.name];
    }),
  );
  return lifted.flat().length === 0 ? [] : [`its block was lifted on ${showList(lifted.flat())}`];
}
