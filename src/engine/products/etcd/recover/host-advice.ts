import type { ProductRecovery } from '../../../disk/recovery-description.ts';
import type { HostAdvice } from '../../../model/old-members.ts';

export const HOST_ADVICE: HostAdvice = {
  stop: 'move its static pod manifest out of /etc/kubernetes/manifests, or stop and disable its unit',
  usualDirectory: '/var/lib/etcd',
  parts: ['member'],
  separateLog: 'If it has a separate --wal-dir, set that aside too, or etcd starts on it as the old member:',
  join:
    'add it with "member add", and give it the --initial-cluster and --initial-cluster-state=existing that this ' +
    'prints. With its old settings, a member without data founds a new, empty cluster',
};

export const RETURNING_VOTERS: ProductRecovery['returningVoters'] = {
  recover: { areIgnored: true, effect: 'The new cluster has removed the old voters, and rejects their messages.' },
  restore: {
    areIgnored: true,
    effect: 'The new cluster has another cluster id, and rejects the messages of old voters.',
  },
};
