// The thread that compiles schemas and validates values. The builds carry it as text: see scripts/schema-worker.mjs.
import vm from 'node:vm';
import { parentPort } from 'node:worker_threads';
import { Ajv, type SchemaValidateFunction } from 'ajv';

/** The schema and the value are JSON text. Without a value, only the schema is checked. */
export interface SchemaJob {
  readonly schema: string;
  readonly value: string | null;
  readonly limitMs: number;
}

export type Verdict =
  | { readonly kind: 'valid' | 'too-costly' }
  | { readonly kind: 'invalid' | 'unusable'; readonly problem: string };

type Check = (value: unknown) => string | null;

const MAX_CACHED = 200;
const MAX_CACHED_CHARACTERS = 1024 * 1024;
const MAX_ERRORS = 20;
const MAX_PROBLEM = 2000;

const compiled = new Map<string, Check>();
let cachedCharacters = 0;

/** Equal values give equal text, whatever the order of their properties. */
function canonical(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonical).join()}]`;
  const properties = Object.entries(value).map(([name, item]) => `${JSON.stringify(name)}:${canonical(item)}`);
  return `{${properties.sort().join()}}`;
}

/** Ajv's own `uniqueItems` compares every pair of objects, which takes minutes for a value within the limits. */
const hasUniqueItems: SchemaValidateFunction = (isRequired: boolean, items: readonly unknown[]) => {
  if (!isRequired) return true;
  const seen = new Map<string, number>();
  for (const [at, item] of items.entries()) {
    const text = canonical(item);
    if (seen.has(text)) {
      const message = `must NOT have duplicate items (items ## ${seen.get(text)} and ${at} are identical)`;
      hasUniqueItems.errors = [{ message }];
      return false;
    }
    seen.set(text, at);
  }
  return true;
};

function compile(schema: string): Check {
  const ajv = new Ajv({ strict: false, validateFormats: false, logger: false })
    .removeKeyword('uniqueItems')
    .addKeyword({ keyword: 'uniqueItems', type: 'array', schemaType: 'boolean', validate: hasUniqueItems });
  const validate = ajv.compile(JSON.parse(schema) as object);
  // An async schema returns a promise, which would count as valid.
  if ('$async' in validate) throw new Error('$async is not supported');
  const check: Check = (value) =>
    validate(value) ? null : ajv.errorsText(validate.errors?.splice(0).slice(0, MAX_ERRORS), { dataVar: 'the value' });
  if (compiled.size >= MAX_CACHED || cachedCharacters > MAX_CACHED_CHARACTERS) {
    compiled.clear();
    cachedCharacters = 0;
  }
  cachedCharacters += schema.length;
  compiled.set(schema, check);
  return check;
}

function judge({ schema, value }: SchemaJob): Verdict {
  const check = compiled.get(schema) ?? compile(schema);
  // The check runs without a value too, which exposes a schema that refers to itself without end.
  const problem = check(value === null ? undefined : JSON.parse(value));
  if (problem === null || value === null) return { kind: 'valid' };
  return { kind: 'invalid', problem: problem.slice(0, MAX_PROBLEM) };
}

// The timeout of a script also interrupts a regular expression, and leaves the thread ready for the next job.
const script = new vm.Script('run()');
const context = vm.createContext();

function judgeInTime(job: SchemaJob): Verdict {
  context['run'] = () => judge(job);
  try {
    return script.runInContext(context, { timeout: job.limitMs }) as Verdict;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return { kind: 'too-costly' };
    return { kind: 'unusable', problem: message.slice(0, MAX_PROBLEM) };
  }
}

// The first compilation is slow, and must not count against a caller's time.
compile('{}');
parentPort?.on('message', (job: SchemaJob) => parentPort?.postMessage(judgeInTime(job)));
