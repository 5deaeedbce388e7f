import type { RecoveryTarget } from '../../../disk/recovery-target.ts';
import { buildNative } from './build.ts';
import { checkNative } from './check.ts';
import { draftNative } from './draft.ts';

export const nativeTarget: RecoveryTarget = {
  serves: () => true,
  draft: async (source, decision) => draftNative(source, decision),
  build: buildNative,
  check: async (directory, outcome, parameters) => checkNative(directory, outcome, parameters),
};
