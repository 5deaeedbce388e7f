// A cluster that takes snapshots of one byte, for tests of a repository that need no server.

/** As with Consul, all of them have the same id by default. */
export function makeCluster(name: string, facts: object = {}): any {
  const position = { index: 5, term: 1, revision: null };
  const ask = async (endpoint: string) => ({
    ...position,
    endpoint,
    state: 'serving',
    isLeader: true,
    memberId: name,
    clusterId: 'dc1',
    ...facts,
  });
  const cluster = {
    kind: 'consul',
    endpoints: [name],
    failure: null as Error | null,
    ask,
    askCommit: async (endpoint: string) => ({ state: await ask(endpoint), proof: { index: 5, ageMs: 0 } }),
    readMembers: async () => [{ id: name, addresses: [`${name}:2380`] }],
    async withSnapshot(work: any) {
      if (cluster.failure !== null) throw cluster.failure;
      const report = { ...position, confState: { voters: [name], learners: [] } };
      return work({ report, origin: {}, member: name, takenAtMs: Date.now(), isCurrent: true }, () => [Buffer.of(1)]);
    },
  };
  return cluster;
}
