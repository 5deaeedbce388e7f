import { isRecord } from '../../../model/is-record.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';

/** One thing in which two plans differ. */
export interface PlanDifference {
  /** For example `keepTo` or `files member/snap/db`. */
  field: string;
  /** Null if that plan has no such value. */
  a: string | null;
  b: string | null;
}

/** These differ between any two plans, or follow from the other fields. */
const IGNORED_FIELDS: ReadonlySet<string> = new Set([
  'format',
  'version',
  'planId',
  'createdAt',
  'tool',
  'madeBy',
  'digest',
  'rollback',
  'steps',
]);
const MAX_TEXT = 200;

/** An item in a list is identified by the first of these fields that it has. */
const NAMES = ['path', 'label', 'id', 'member'];

/** Lists the decisions in which two plans differ, in the order of the plan's fields. */
export function diffPlans(a: RecoveryPlan, b: RecoveryPlan): PlanDifference[] {
  const [left, right] = [comparedFields(a), comparedFields(b)];
  const fields = new Set([...Object.keys(left), ...Object.keys(right)]);
  return [...fields].flatMap((name) => differencesIn(name, left[name], right[name]));
}

function comparedFields(plan: RecoveryPlan): Record<string, unknown> {
  const overrides = plan.overrides.map((override) => override.rule);
  // The digest of evidence includes its collection time, so it always differs. `files` shows whether the data does.
  const evidence = plan.evidence.map((value) => value.label);
  return Object.fromEntries(
    Object.entries({ ...plan, evidence, overrides }).filter(([name]) => !IGNORED_FIELDS.has(name)),
  );
}

function differencesIn(field: string, a: unknown, b: unknown): PlanDifference[] {
  if (JSON.stringify(a) === JSON.stringify(b)) return [];
  if (isTextList(a) && isTextList(b)) {
    const gone = a.filter((text) => !b.includes(text)).map((text) => ({ field, a: text, b: null }));
    const added = b.filter((text) => !a.includes(text)).map((text) => ({ field, a: null, b: text }));
    if (gone.length + added.length > 0) return [...gone, ...added];
  }
  const [left, right] = [splitIntoParts(a), splitIntoParts(b)];
  if (left === null || right === null) return [{ field, a: show(a), b: show(b) }];
  const names = new Set([...left.keys(), ...right.keys()]);
  return [...names].flatMap((name) => differencesIn(`${field}${name}`, left.get(name), right.get(name)));
}

/**
 * Splits a value into parts that are compared separately, keyed by the suffix for their field name. List items are
 * keyed by name, so that one additional file gives one line. Returns null for a value that is compared as a whole.
 */
function splitIntoParts(value: unknown): ReadonlyMap<string, unknown> | null {
  if (isRecord(value)) return new Map(Object.entries(value).map(([name, part]) => [`.${name}`, part]));
  if (!Array.isArray(value)) return null;
  const parts = new Map<string, unknown>();
  for (const item of value as unknown[]) {
    const key = isRecord(item) ? NAMES.find((name) => typeof item[name] === 'string') : undefined;
    if (!isRecord(item) || key === undefined) return null;
    const { [key]: name, ...others } = item;
    parts.set(` ${String(name)}`, others);
  }
  return parts;
}

function isTextList(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((value) => typeof value === 'string');
}

function show(value: unknown): string | null {
  if (value === null || value === undefined) return null;
  const text = isTextList(value) ? value.join(' ') : typeof value === 'string' ? value : JSON.stringify(value);
  return text.length > MAX_TEXT ? `${text.slice(0, MAX_TEXT)}...` : text;
}
