import { InspectorError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { type LiveMember, type MemberList, memberOf } from '../../live/member-list.ts';

const LOOK_MS = 2000;

/**
 * The given endpoints, and those of the other members that answer here: whoever names one only would see nothing while
 * that member is restarted. An address such as localhost may lead to another cluster, so each is asked who it is.
 */
export async function withOtherEndpoints(
  given: readonly string[],
  list: MemberList,
  through: (endpoints: readonly string[]) => Promise<LiveCluster>,
): Promise<string[]> {
  const plain = (url: string): string => url.replace(/^https?:\/\/|\/$/g, '');
  const known = new Set(given.map(plain));
  const others = list.members.filter(
    ({ healthy, clientUrls = [] }) => healthy && !clientUrls.some((url) => known.has(plain(url))),
  );
  const found = await Promise.all(others.map((member) => answeringUrl(member, list.clusterId, through)));
  return [...given, ...found.flatMap((url) => url ?? [])];
}

async function answeringUrl(
  { id, clientUrls = [] }: LiveMember,
  clusterId: string,
  through: (endpoints: readonly string[]) => Promise<LiveCluster>,
): Promise<string | null> {
  for (const url of clientUrls) {
    const own = await through([url]);
    try {
      const seen = await own.memberList({ timeoutMs: LOOK_MS });
      if (seen.clusterId === clusterId && memberOf(seen, id)?.healthy === true) return url;
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
    } finally {
      await own.close();
    }
  }
  return null;
}
