import { native } from './clusters/native.ts';
import { walk } from './walk.ts';

walk('native', native);
