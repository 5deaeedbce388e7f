// What the block of old voters means for a member that is added after a recovery.
import { type InspectorError, UsageError } from '../../errors.ts';
import type { LiveMember } from '../../live/member-list.ts';
import { showVoter } from '../../model/block.ts';
import { counted } from '../../model/measure-words.ts';
import {
  type BlockOptions,
  forecastBlock,
  type Joiner,
  listBlocking,
  surveyBlocks,
} from '../../operations/rejoin/blocks.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';

export interface Admission {
  /** The hosts that block the joiner as an old voter. */
  readonly blockedOn: readonly string[];
  readonly blocks: readonly string[];
  readonly obstacles: readonly InspectorError[];
}

/**
 * It only reads.
 * @param named The healthy members that are on the operator's hosts.
 * @param listed All members that stay in the cluster.
 */
export async function forecastAdmission(
  joiner: Joiner,
  named: readonly HostServer[],
  listed: readonly LiveMember[],
  options: BlockOptions,
): Promise<Admission> {
  const found = await surveyBlocks(named, [joiner]);
  const blockedOn = listBlocking(found);
  const unnamed = listed.filter(({ healthy }) => healthy).length - named.length;
  const refusals = [
    blockedOn.length > 0 && unnamed > 0
      ? new UsageError(
          `the members block ${joiner.server.host.name} as an old voter, and no host was named for ${counted(unnamed, 'member')}`,
          'Name the hosts of all members, so that each can lift its block',
        )
      : null,
    await forecastBlock(joiner.server, found.voters, options),
  ];
  const blocks = found.voters.filter(({ isBlocked }) => isBlocked).map(showVoter);
  return { blockedOn, blocks, obstacles: refusals.filter((refusal) => refusal !== null) };
}
