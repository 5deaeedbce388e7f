// Proves a cut with connections between a helper on the servers' network and one on the engine's default network.
import { showList } from '../../model/measure-words.ts';
import { joinAddress } from '../../system/route.ts';
import type { CutProof } from '../cut/cut.ts';
import type { Reach } from '../host.ts';
import { tryConnection } from '../try-connection.ts';
import type { Engine } from './engine.ts';
import { DRILL_PREFIX, entranceTo } from './entrance.ts';
import { Helper } from './helper.ts';

/** Nothing listens on the port of the discard service, so a refusal shows that packets get there and back. */
const PORT = 9;
/** On one machine, an answer takes less than a millisecond. */
const WAIT_MS = 1000;
const LOOKUPS = "the engine's name server, which may pass lookups on";

interface Station {
  readonly helper: Helper;
  readonly address: string;
  readonly gateway: string;
}

export function unproven(detail: string): CutProof {
  return { isProven: false, detail, exceptions: [] };
}

export async function probeNetworks(
  engine: Engine,
  networks: readonly string[],
  image: string,
  onIdle?: () => void,
): Promise<CutProof> {
  const passing: Promise<Helper>[] = [];
  const start = (network: string): Promise<Helper> => {
    if (network.startsWith(DRILL_PREFIX)) return entranceTo(engine, network, image).open();
    const helper = Helper.startOn(engine, network, image);
    passing.push(helper);
    return helper;
  };
  const remove = (): Promise<unknown> => Promise.allSettled(passing.map(async (helper) => (await helper).remove()));
  try {
    const place = async (network: string): Promise<Station> => locate(engine, await start(network));
    // Both engines take this word for their default network.
    const [outside, inside] = await Promise.all([place('bridge'), Promise.all(networks.map(place))]);
    const probing = Promise.all(inside.map((station) => probeStation(station, outside)));
    onIdle?.();
    const proofs = await probing;
    const exceptions = [...new Set(proofs.flatMap((proof) => proof.exceptions))];
    const [first = unproven('the containers have no network')] = proofs;
    return proofs.find(({ isProven }) => !isProven) ?? { ...first, exceptions };
  } finally {
    // A helper on a network of the operator may hold the fixed address of a server that is about to start.
    if (networks.every((network) => network.startsWith(DRILL_PREFIX))) void remove();
    else await remove();
  }
}

async function locate(engine: Engine, helper: Helper): Promise<Station> {
  const [endpoint] = Object.values((await engine.inspect(helper.name))?.NetworkSettings.Networks ?? {});
  return { helper, address: endpoint?.IPAddress ?? '', gateway: endpoint?.Gateway ?? '' };
}

async function probeStation(inside: Station, outside: Station): Promise<CutProof> {
  const attempt = (from: Station, address: string): Promise<Reach | null> =>
    address === '' ? Promise.resolve(null) : tryConnection(from.helper, joinAddress(address, PORT), WAIT_MS);
  const [control, ownGateway, ...answers] = await Promise.all([
    // Where a firewall keeps the machine silent, the helper's own address shows that a refusal is recognised.
    attempt(outside, outside.gateway).then((answer) =>
      answer === 'silent' ? attempt(outside, outside.address) : answer,
    ),
    attempt(inside, inside.gateway),
    attempt(inside, outside.address),
    attempt(inside, outside.gateway),
    attempt(outside, inside.address),
  ]);
  if (control === null || control === 'silent' || answers.includes(null))
    return unproven('the helper containers could not try connections');
  const leaks = [
    `the servers' network reaches a container on another network, at ${outside.address}`,
    `the servers' network reaches the engine's machine, at ${outside.gateway}`,
    "a container on another network reaches the servers' network",
  ].filter((_, at) => answers[at] !== 'silent');
  if (leaks.length > 0) return unproven(showList(leaks));
  // Docker does not always show the gateway of an internal network, although the machine is on it.
  const machine = inside.gateway === '' ? 'its address on that network, if it has one' : inside.gateway;
  return {
    isProven: true,
    detail:
      "connections from the servers' network to the engine's machine and to a container on its default network failed, " +
      'as did one in the other direction, while one within the default network was answered',
    exceptions: [LOOKUPS, ...(ownGateway === 'silent' ? [] : [`the engine's machine, at ${machine}`])],
  };
}
