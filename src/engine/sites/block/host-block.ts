// The block of old voters on the machine of one server: a record of who they are, and rules that outlast a reboot.
import { createHash } from 'node:crypto';
import net from 'node:net';
import { z } from 'zod';
import { PartialError } from '../../errors.ts';
import { type Block, type BlockedVoter, NO_BLOCK } from '../../model/block.ts';
import { orElse } from '../../system/or-else.ts';
import { addressOf, splitAddress } from '../../system/route.ts';
import { shellScript } from '../../system/shell-script.ts';
import { machineOf } from '../containers/container-host.ts';
import type { Host } from '../host.ts';
import { findStartingUnit, loadScript, valuesIn } from '../kept-rules/kept-rules.ts';
import type { HostServer } from '../servers/find-server.ts';
import { installedServer } from '../servers/installed-server.ts';
import { runTask } from '../task.ts';
import { findUnwritable } from '../unwritable.ts';
import { type BlockProgram, renderBlock } from './rules.ts';

/** The values become a part of firewall rules. */
const RECORD = z.object({
  format: z.literal(1),
  voters: z.array(
    z.object({
      name: z.string(),
      ip: z.union([z.ipv4(), z.ipv6()]),
      port: z.int().min(1).max(65_535),
      kind: z.enum(['lost', 'waiting', 'original']),
      isBlocked: z.boolean(),
    }),
  ),
});

const UNITS = '/etc/systemd/system';
const ROOM_BYTES = 64 * 1024;

const script = (name: string): string => shellScript(`sites/block/shell/${name}.sh`);

/** Servers of several clusters may share a machine, and each has its own block. */
function nameOf({ host, data }: HostServer): string {
  const container = machineOf(host) === host ? '' : host.target.split('/').at(-1);
  return `block_${createHash('sha256').update(`${container}:${data.dataDir}`).digest('hex').slice(0, 6)}`;
}

/** Null if the record is damaged, or of a later format. */
export function parseBlockRecord(text: string): BlockedVoter[] | null {
  return RECORD.safeParse(orElse(() => JSON.parse(text) as unknown, null)).data?.voters ?? null;
}

/** It only reads. A server without a machine of its own has no block. */
export async function readBlock(server: HostServer): Promise<Block> {
  const machine = machineOf(server.host);
  if (machine === null) return NO_BLOCK;
  const output = await runTask(machine, 'look for blocked old voters', script('read'), [nameOf(server)]);
  const [state, directory, record = ''] = output.split('\n');
  if (directory === undefined) return NO_BLOCK;
  const voters = record === '' && state === 'fallen' ? [] : parseBlockRecord(record);
  if (voters === null) return { voters: [], state: 'damaged', directory };
  return { voters, state: state === 'stands' || state === 'open' ? state : 'fallen', directory };
}

interface Means {
  readonly program: BlockProgram | null;
  /** The unit that is made to wait for the rules, or an empty string. */
  readonly unit: string;
  readonly gap: string | null;
}

async function surveyMeans(server: HostServer, machine: Host, voters: readonly BlockedVoter[]): Promise<Means> {
  const isContainer = machine !== server.host;
  const starting = isContainer ? '' : findStartingUnit(server);
  const [survey, [inState, inUnits]] = await Promise.all([
    runTask(machine, 'look at the firewall', script('survey'), [nameOf(server), starting]),
    findUnwritable(
      machine,
      [null, UNITS].map((path) => ({ path, bytes: ROOM_BYTES })),
    ),
  ]);
  const lacksSix = valuesIn(survey, 'open').length > 0 && voters.some(({ ip }) => net.isIPv6(ip));
  const usable = valuesIn(survey, 'program').filter((each) => each !== 'iptables' || !lacksSix);
  const program = (['nft', 'iptables', 'ip'] as const).find((each) => usable.includes(each)) ?? null;
  const [unit = ''] = valuesIn(survey, 'held');
  if (program === null) return { program, unit, gap: `${machine.name} has no working nft, iptables or ip rule` };
  const unheld = `no systemd unit starts the server on ${machine.name}, so after a reboot it could start without the rules`;
  const gap = (inState ?? inUnits)?.reason ?? (unit === '' && !isContainer ? unheld : null);
  return { program, unit, gap };
}

/** Says why the host could not keep these voters away for good, or returns null. It only reads. */
export async function findBlockGap(server: HostServer, voters: readonly BlockedVoter[]): Promise<string | null> {
  const machine = machineOf(server.host);
  return machine === null ? null : (await surveyMeans(server, machine, voters)).gap;
}

async function listPorts(server: HostServer): Promise<number[]> {
  const rules = await server.product.loadJoinRules();
  const installed = installedServer(server);
  // A container may be published at another port than that of its settings.
  const { port } = splitAddress(addressOf((await rules.identity(installed)).address ?? ''));
  const ports = [port, ...(rules.ways?.listPeerPorts(installed.settings) ?? [])];
  return [...new Set(ports.filter((each) => Number.isInteger(each) && each > 0 && each < 65_536))];
}

/**
 * Makes these voters the whole block of a server, as far as its host can keep one. Without voters, it removes the block.
 * It can be interrupted anywhere, and repeated.
 * @returns Why the voters are not kept away for good, or null.
 */
export async function writeBlock(server: HostServer, voters: readonly BlockedVoter[]): Promise<string | null> {
  const machine = machineOf(server.host);
  if (machine === null) return null;
  const name = nameOf(server);
  if (voters.length === 0) {
    await runTask(machine, 'lift the block of old voters', script('lift'), [name]);
    return null;
  }
  const blocked = voters.filter(({ isBlocked }) => isBlocked);
  const [{ program, unit, gap }, ports] =
    blocked.length === 0
      ? [{ program: null, unit: '', gap: null }, []]
      : await Promise.all([surveyMeans(server, machine, blocked), listPorts(server)]);
  const rules = program === null ? '' : renderBlock(program, name, blocked, ports);
  const args = [name, JSON.stringify({ format: 1, voters }), rules, unit, loadScript(), script('lift')];
  try {
    await runTask(machine, 'block the old voters', script('write'), args);
    return gap;
  } catch (error) {
    if (error instanceof PartialError) return gap ?? error.message;
    throw error;
  }
}

/** Removes the routing rules against whole machines that releases up to 0.5.0 have set or advised, and returns their addresses. */
export async function liftMachineRules({ host }: HostServer, ips: readonly string[]): Promise<string[]> {
  const machine = machineOf(host);
  if (machine === null || ips.length === 0) return [];
  const output = await runTask(machine, 'lift routing rules', script('lift-machines'), ips);
  return ips.filter((ip) => output.split('\n').includes(ip));
}
