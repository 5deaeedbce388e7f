// The steps of a runbook have no terminal, and some are repeated every second. The commands of this tool among them get
// the password for sudo from the runbook's process, through a socket in a private directory, and report a refusal to it.
import net from 'node:net';
import { text as readText } from 'node:stream/consumers';
import { InspectorError, UsageError } from '../../engine/errors.ts';
import type { SudoPassword, SudoPasswordSource } from '../../engine/sites/sudo-password.ts';
import { newSocketPath } from '../../engine/sites/tether.ts';
import { orElse } from '../../engine/system/or-else.ts';

/** With `check`, the step has a password of its own, and only wants to know whether one has been refused. */
interface Question {
  readonly kind: 'read' | 'check' | 'refused';
  readonly host: string | null;
}

interface Reply {
  readonly password?: SudoPassword | null;
  readonly problem?: { readonly message: string; readonly hint: string };
}

export interface Relay extends Disposable {
  readonly socket: string;
}

/** Returns null if no directory is suitable for the socket. */
export async function serveRelay(source: SudoPasswordSource): Promise<Relay | null> {
  const socket = newSocketPath();
  if (socket === null) return null;
  let problem: Reply['problem'];
  const reply = async ({ kind, host }: Question): Promise<Reply> => {
    if (kind === 'refused')
      problem = { message: `${host} has refused it`, hint: 'Run the runbook again with the right password' };
    if (problem !== undefined) return { problem };
    try {
      return kind === 'read' ? { password: await source.read(host) } : {};
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      return { problem: { message: error.message, hint: error.hint } };
    }
  };
  const server = net.createServer({ allowHalfOpen: true }, (client) => {
    client.on('error', () => undefined);
    readText(client.iterator({ destroyOnReturn: false }))
      .then(async (question) => client.end(JSON.stringify(await reply(JSON.parse(question) as Question))))
      .catch(() => client.destroy());
  });
  const listens = await new Promise((resolve) =>
    server.on('error', () => resolve(false)).listen(socket, () => resolve(true)),
  );
  return listens === true ? { socket, [Symbol.dispose]: () => void server.close() } : null;
}

/** A step outlives a runbook that is killed, and then gets an empty reply. */
async function ask(socket: string, question: Question): Promise<Reply> {
  const reply = await readText(net.connect(socket).end(JSON.stringify(question))).catch(() => '');
  return orElse(() => JSON.parse(reply) as Reply, {});
}

/** @param own The source of the step itself, which comes first. */
export function relayedSource(socket: string, own: SudoPasswordSource): SudoPasswordSource {
  let relayed: SudoPassword | null = null;
  return {
    async read(host) {
      const known = (await own.read(host)) ?? relayed;
      const { password, problem } = await ask(socket, { kind: known === null ? 'read' : 'check', host });
      if (problem !== undefined) throw new UsageError(problem.message, problem.hint);
      relayed ??= password ?? null;
      return known ?? relayed;
    },
    noteRefusal: async (host) => void (await ask(socket, { kind: 'refused', host })),
  };
}
