/** The advice for a host that lacks space. In an outage `recover clean` removes nothing, but its list still helps. */
export const FREE_SPACE_ON_HOST =
  'Free some space there: recover clean shows what earlier changes have left, and removes it from a healthy cluster';
