import v8 from 'node:v8';

/**
 * Makes V8 optimise functions sooner and in smaller pieces. A write runs hundreds of functions once each, so with the
 * defaults a member stays slow, and keeps compiling, for tens of thousands of writes.
 *
 * This affects the whole process, so the library never calls it. The options belong to V8 11, which is in Node 20.
 */
export function optimiseEarly(): void {
  if (!process.versions.v8.startsWith('11.')) return;
  v8.setFlagsFromString('--interrupt-budget=8000');
  v8.setFlagsFromString('--max-inlined-bytecode-size-cumulative=200');
}
