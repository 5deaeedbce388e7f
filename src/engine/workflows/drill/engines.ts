/** What the members of a drill may be: the embedded engine, or real servers. */
export const ENGINES = ['native', 'etcd', 'consul'] as const;

export type Engine = (typeof ENGINES)[number];
