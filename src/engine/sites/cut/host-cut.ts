import { RefusedError } from '../../errors.ts';
import type { Cut } from './cut.ts';

const refuse = () => Promise.reject(new RefusedError('command-unusable', 'this platform cannot make a cut', ''));

export const HOST_CUT: Cut = { forecast: refuse, impose: refuse, probe: refuse, read: async () => [], lift: refuse };
