/** The place in which a cluster of one is made: a host of `recover run`, or the servers of a local drill. */
export interface RebuildSite<Data> {
  /** Plans the new data, and leaves the member's own data as it is. */
  prepare(): Promise<Data>;
  install(data: Data): Promise<unknown>;
  start(data: Data): Promise<unknown>;
  /** Compares the running server with the plan, and throws if they differ. */
  verify(data: Data): Promise<unknown>;
  /** Whether an earlier run has installed the data, so that the server may have used it since. */
  readonly isInstalled?: boolean;
  /** Records a point that a later run needs to know in order to continue or to undo. */
  note?(point: 'rebuilt' | 'verified'): void;
  /** Times the work before the server starts, and the work after that. */
  phase?: <T>(name: 'rebuild' | 'check', work: () => Promise<T>) => Promise<T>;
}

/** Makes a verified cluster of one. No other member may join it unless this has returned. */
export async function makeClusterOfOne<Data>(site: RebuildSite<Data>): Promise<Data> {
  const { phase = (_name, work) => work() } = site;
  const data = await phase('rebuild', async () => {
    const prepared = await site.prepare();
    if (site.isInstalled === true) return prepared;
    await site.install(prepared);
    site.note?.('rebuilt');
    return prepared;
  });
  await phase('check', async () => {
    await site.start(data);
    await site.verify(data);
    site.note?.('verified');
  });
  return data;
}
