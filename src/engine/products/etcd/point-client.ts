/** `ClientConventions.pointAt` for etcdctl, which would prefer the members that a discovery finds. */
export function pointEtcdctlAt(urls: readonly string[]): Record<string, string> {
  return { ETCDCTL_ENDPOINTS: urls.join(','), ETCDCTL_DISCOVERY_SRV: '' };
}
