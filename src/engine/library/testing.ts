/** The public API for the tests of a service. See docs/engine/embedding.md. */
export { conformance, type ConformanceSample, type ConformanceTest } from './conformance/suite.ts';
export { PracticeCluster, type PracticeClusterOptions } from './practice-cluster.ts';
