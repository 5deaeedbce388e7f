import type { HealthRules } from '../../live/health-rules.ts';

/** @param title The name that the binary prints before its version. */
export function healthRules(title: string): HealthRules {
  return {
    waitsForEveryEndpoint: false,
    parseVitals: null,
    privilegedUser: null,
    versionQuery: { argument: 'version', pattern: new RegExp(String.raw`${title} v(\d+\.\d+\.\d+[^\s,]*)`) },
    certificateNamesHost: true,
    addsMemberWhileOneIsDown: true,
    joinsNewerCluster: true,
    singleLearner: null,
  };
}
