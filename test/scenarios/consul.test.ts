import { hashicorp } from './clusters/hashicorp.ts';
import { walk } from './walk.ts';

walk('consul', hashicorp('consul'));
