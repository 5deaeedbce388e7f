import type { HealthRules } from '../../live/health-rules.ts';

export const health: HealthRules = {
  waitsForEveryEndpoint: false,
  parseVitals: null,
  privilegedUser: null,
  versionQuery: null,
  certificateNamesHost: false,
  addsMemberWhileOneIsDown: true,
  joinsNewerCluster: true,
  singleLearner: null,
};
