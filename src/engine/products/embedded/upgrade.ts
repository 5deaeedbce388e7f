import { openWayBack, refuseDowngrade, type UpgradeRules } from '../../live/upgrade-rules.ts';

export const upgrade: UpgradeRules = {
  stableMs: 1500,
  stopsAfterHandover: false,
  snapshotFormat: 'native',
  judgeStep: refuseDowngrade,
  wayBack: ({ from }) => openWayBack(`open: install ${from} again and restart, at any time`),
  checkCluster: null,
};
