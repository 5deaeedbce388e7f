import { InspectorError, UnreachableError } from '../../../errors.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { unreadEndpoint } from '../../../live/unread-endpoints.ts';
import { knock } from '../../../live/others/hear.ts';
import { commandText } from '../../../model/command.ts';

/** What one endpoint says when it is asked alone. */
export type Voice =
  | { readonly endpoint: string; readonly list: MemberList }
  | { readonly endpoint: string; readonly list: null; readonly problem: string; readonly hint: string };

/** Opens the same cluster through these endpoints, and only them. */
export type Only = (endpoints: readonly string[]) => Promise<LiveCluster>;

/** Asks every endpoint itself: together, the others would speak for one that is silent or sees another cluster. */
export async function hearEach(endpoints: readonly string[], only: Only, timeoutMs: number): Promise<Voice[]> {
  return Promise.all(
    endpoints.map(async (endpoint): Promise<Voice> => {
      const cluster = await only([endpoint]);
      try {
        return { endpoint, list: await cluster.memberList({ timeoutMs }) };
      } catch (error) {
        if (!(error instanceof InspectorError)) throw error;
        const { problem } = unreadEndpoint(endpoint, error);
        const isOpen = error instanceof UnreachableError && error.isSilent && (await takesConnections(endpoint));
        return isOpen ? { endpoint, list: null, ...HANGS } : { endpoint, list: null, problem, hint: error.hint };
      } finally {
        await cluster.close();
      }
    }),
  );
}

const KNOCK_MS = 1000;
/** etcd serves no client before its cluster has had a first leader. */
const HANGS = {
  problem: 'takes connections and does not answer',
  hint: `It waits for its first leader, or its disk hangs: see its log, and run ${commandText('doctor host')} there`,
};

function takesConnections(endpoint: string): Promise<boolean> {
  return knock(endpoint.replace(/^https?:\/\/|\/$/gi, ''), AbortSignal.timeout(KNOCK_MS));
}
