import { UsageError } from '../../errors.ts';
import type { Connection } from '../../live/connection.ts';
import {
  type AskEndpoint,
  CLOSED,
  type EndpointFacts,
  endpointState,
  type EndpointState,
  hasMissedRequest,
  SILENT,
} from '../../live/endpoint-state.ts';
import { type PortState, probePort } from '../../live/probes.ts';
import type { StatusReader } from '../../live/status-reader.ts';
import type { Product } from '../../products/product.ts';
import { addressOf } from '../../system/route.ts';
import { sleep } from '../../system/wait.ts';
import { repeatAfterStall } from '../../live/stalls.ts';

/** A server that answers sooner is spared the empty connection, which it would log. */
const PROMPT_MS = 300;

const WITHOUT_ANSWER: Readonly<Record<PortState, EndpointFacts>> = {
  open: { state: 'no-leader', isMute: true, problem: 'it accepts connections but does not answer' },
  closed: CLOSED,
  silent: SILENT,
};

/** Asks one endpoint about itself. It needs no leader, and a server that does not answer is a result too. */
export async function askEndpoint(
  product: Product,
  connection: Connection,
  endpoint: string,
  timeoutMs: number,
): Promise<EndpointState> {
  const ask = await product.client.loadAskEndpoint();
  return repeatAfterStall(timeoutMs, (call) => askOnce(ask, connection, endpoint, call.timeoutMs), {
    isMissed: (state) => hasMissedRequest(state) || state.isLate === true,
  });
}

async function askOnce(
  ask: AskEndpoint,
  connection: Connection,
  endpoint: string,
  timeoutMs: number,
): Promise<EndpointState> {
  const [answered, ended] = [new AbortController(), new AbortController()];
  const timer = setTimeout(() => setImmediate(() => ended.abort()), timeoutMs);
  let facts: EndpointFacts = {};
  const port = sleep(Math.min(PROMPT_MS, timeoutMs / 4), answered.signal).then(() =>
    facts.state === undefined ? probePort(addressOf(endpoint), ended.signal, connection.route) : 'open',
  );
  try {
    await ask({ ...connection, endpoints: [endpoint] }, timeoutMs, (more) => (facts = { ...facts, ...more }));
    answered.abort();
    if (facts.state !== undefined) return endpointState(endpoint, facts);
    const found = await port;
    return endpointState(endpoint, { ...facts, ...WITHOUT_ANSWER[found], ...(found === 'silent' && facts) });
  } finally {
    clearTimeout(timer);
    answered.abort();
    ended.abort();
  }
}

/** For a caller that asks the same endpoints every second. @throws {UsageError} If the product cannot be backed up. */
export function openStatusReader(product: Product, connection: Connection): Promise<StatusReader> {
  if (product.data === null)
    throw new UsageError(`${product.title} cannot be backed up continuously`, 'Use snapshot save');
  return product.data.openStatusReader(connection, (endpoint, timeoutMs) =>
    askEndpoint(product, connection, endpoint, timeoutMs),
  );
}
