// Whether the voters that a recovery has left behind are still kept away, and whether one of them runs again.
import { unlessFailed } from '../../../live/failures.ts';
import { type BlockedVoter, needsRules, showVoter } from '../../../model/block.ts';
import { BLOCK_UNEVEN, CUT_OFF, OLD_VOTER_BACK } from '../../../model/causes.ts';
import { type ToolCommand, withFlags } from '../../../model/command.ts';
import { causedBy, type DoctorCheck, good, warning, wrong } from '../../../model/doctor-check.ts';
import { showList } from '../../../model/measure-words.ts';
import { type ClusterBlocks, type Joiner, listUneven, surveyBlocks } from '../../../operations/rejoin/blocks.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { joinAddress } from '../../../system/route.ts';
import type { Verdict } from './diagnose.ts';

const REACH_MS = 1500;
const CHECK = 'old-voters';

export interface OldVoterFacts extends Pick<ClusterBlocks, 'voters'> {
  /** Those whose peer port takes connections. */
  readonly running: readonly BlockedVoter[];
  /** The hosts of members whose block is missing, removed or out of date. */
  readonly uneven: readonly string[];
  /** The hosts of members that could not be given rules. */
  readonly open: readonly string[];
  /** The directories of blocks whose record cannot be read, as `host:path`. */
  readonly damaged: readonly string[];
}

/** @param members The healthy members. Without any, the blocks of all servers are read, and none is compared. */
export async function examineOldVoters(
  servers: readonly HostServer[],
  members: readonly Joiner[],
): Promise<OldVoterFacts | null> {
  const read = members.length === 0 ? servers : members.map(({ server }) => server);
  const blocks = await unlessFailed(surveyBlocks(read, members));
  if (blocks === null) return null;
  const { voters, hosts } = blocks;
  const isRunning = async ({ ip, port, kind }: BlockedVoter): Promise<boolean> => {
    const from = hosts.find(({ block }) => block.voters.some((each) => each.ip === ip))?.server.host;
    if (from === undefined || kind === 'original') return false;
    return (await unlessFailed(from.reach(joinAddress(ip, port), REACH_MS))) === 'open';
  };
  const answers = await Promise.all(voters.map(isRunning));
  const uneven = members.length === 0 ? [] : listUneven(blocks).map(({ host }) => host.name);
  const open = hosts.filter(({ block }) => block.state === 'open' && needsRules(block.voters));
  const damaged = hosts.filter(({ block }) => block.state === 'damaged');
  return {
    voters,
    running: voters.filter((_, at) => answers[at]),
    uneven,
    open: open.map(({ server }) => server.host.name),
    damaged: damaged.map(({ server, block }) => `${server.host.name}:${block.directory}`),
  };
}

export function checkOldVoters(facts: OldVoterFacts | null): DoctorCheck[] {
  if (facts === null) return [];
  const { voters, running, uneven, open, damaged } = facts;
  const all = showList(voters.map(showVoter));
  if (running.length > 0) {
    const detail = `${showList(running.map(showVoter))}, left behind by a recovery, ${running.length === 1 ? 'runs' : 'run'} again`;
    return [causedBy(OLD_VOTER_BACK, wrong(CHECK, detail, OLD_VOTER_BACK.repair))];
  }
  if (uneven.length > 0) {
    const detail = `the block on ${showList(uneven)} is missing or out of date${all && `; it has to be for ${all}`}`;
    return [causedBy(BLOCK_UNEVEN, wrong(CHECK, detail, BLOCK_UNEVEN.repair))];
  }
  if (damaged.length > 0) {
    const fix = 'Its rules stay as they are. Once no old voter can return, run lift.sh in that directory as root';
    return [warning(CHECK, `the record in ${showList(damaged)} cannot be read`, fix)];
  }
  if (voters.length === 0) return [];
  if (open.length > 0)
    return [warning(CHECK, `no rule on ${showList(open)} blocks ${all}`, 'Keep those machines switched off')];
  const isBlocked = voters.every((voter) => voter.isBlocked);
  return [good(CHECK, `${isBlocked ? 'blocked' : 'left behind'} since a recovery: ${all}`)];
}

/**
 * Another fault is repaired first, and its diagnosis also names the old voters. A member that is cut off for no known
 * reason is the exception, because there is no repair for it, and running old voters may be that reason.
 */
export function withOldVoters(
  verdict: Verdict,
  facts: OldVoterFacts | null,
  recover: ToolCommand<'recover run'>,
): Verdict {
  const [{ cause, detail } = { detail: '' }] = checkOldVoters(facts);
  if (facts === null || cause === undefined) return verdict;
  const { diagnosis } = verdict;
  const evidence = diagnosis?.evidence ?? [];
  const mayExplain = facts.running.length > 0 && diagnosis?.cause === CUT_OFF.id && diagnosis.isReasonUnknown === true;
  if (diagnosis !== null && !mayExplain)
    return { ...verdict, diagnosis: { ...diagnosis, evidence: [...evidence, detail] } };
  const { id, summary, repair } = cause;
  const servers = facts.running.length > 0 ? [...new Set(facts.running.map(({ name }) => name))] : [...facts.uneven];
  const named = [recover.flags['host'] ?? []].flat();
  const host = [...named, ...new Set(facts.running.map(({ ip }) => ip))].join(',');
  return {
    diagnosis: { cause: id, summary, servers, evidence: [detail, ...evidence], repair, unconfirmed: [] },
    next: [named.length === 0 ? recover : withFlags(recover, { host })],
  };
}
