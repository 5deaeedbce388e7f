import { z } from 'zod';
import type { JsonObject } from '../client/json-client.ts';
import { NAME } from '../machines/json/json-program.ts';
import { type Instance, MAX_CHECKS, MAX_ITEMS } from '../machines/registry/registry-program.ts';
import { splitDetails, withDetails } from './instance-details.ts';
import { duration } from './route.ts';

export const ownPartition = z.literal(['', 'default'], 'must be default, the only partition').optional();

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const isZero = (value: unknown): boolean => !value || value === '0s';
const isEmpty = (value: unknown): boolean => (isObject(value) ? Object.values(value).every(isZero) : isZero(value));

/** Counts the items first, because checking a megabyte of them would hold up the member. */
function atMost<Schema extends z.ZodType>(limit: number, schema: Schema) {
  return z.preprocess((given, context) => {
    if (isObject(given) && (Array.isArray(given) ? given : Object.keys(given)).length > limit)
      context.addIssue({ code: 'custom', message: `has at most ${limit} items`, continue: false });
    return given;
  }, schema);
}

/**
 * An object as Consul reads it: names match in any case and with underscores, and null or empty text is the same as no
 * field. Any other field is ignored.
 */
function fields<Shape extends z.ZodRawShape>(shape: Shape) {
  const names = new Map(Object.keys(shape).map((name) => [foldName(name), name]));
  return z.preprocess((given) => {
    if (!isObject(given) || Array.isArray(given)) return given;
    const known: Record<string, unknown> = {};
    for (const [written, value] of Object.entries(given) as [string, unknown][]) {
      const name = Object.hasOwn(shape, written) ? written : names.get(foldName(written));
      if (name !== undefined && value !== null && value !== '') known[name] = value;
    }
    return known;
  }, z.object(shape));
}

function foldName(name: string): string {
  return name.toLowerCase().replaceAll('_', '');
}

/** A field that an instance can do without. A value that cannot be used is ignored, so that the instance is found. */
function detail<Schema extends z.ZodType>(schema: Schema) {
  return schema.optional().catch(undefined);
}

const status = z.enum(['passing', 'warning', 'critical']);
const uint16 = z.number().int().min(0).max(65_535);
/** Go writes a duration as a number of nanoseconds. */
const nanoseconds = z
  .number()
  .positive()
  .transform((ns) => Math.round(ns / 1e6));
const time = z.union([duration, nanoseconds], 'is a duration such as 15s');

/** Whether a check asks for something, and has no TTL. To drop it would show an instance as passing for ever. */
function needsAgent(given: unknown): boolean {
  if (!isObject(given) || Object.values(given).every(isEmpty)) return false;
  return !Object.entries(given).some(([name, value]) => foldName(name) === 'ttl' && value !== null && value !== '');
}

const check = z.preprocess(
  (given, context) => {
    if (needsAgent(given))
      context.addIssue({
        code: 'custom',
        message: 'this registry runs no checks: give a TTL, and report from the service or its agent',
      });
    return given;
  },
  fields({
    CheckID: z.string().optional(),
    Name: z.string().optional(),
    Status: status.optional(),
    TTL: time.optional(),
    Notes: detail(z.string()),
    DeregisterCriticalServiceAfter: detail(time),
  }),
);

const taggedAddress = fields({ Address: z.string().default(''), Port: uint16.default(0) });

export const registration = fields({
  Name: z.string(),
  ID: z.string().optional(),
  Address: z
    .string()
    .refine((address) => !['0.0.0.0', '::', '[::]'].includes(address), 'must be an address that others can reach')
    .default(''),
  Port: uint16.default(0),
  SocketPath: detail(z.string()),
  Locality: detail(fields({ Region: z.string().default(''), Zone: z.string().default('') })),
  Tags: atMost(MAX_ITEMS, z.array(z.string())).optional(),
  Meta: atMost(MAX_ITEMS, z.record(z.string(), z.string())).optional(),
  TaggedAddresses: detail(atMost(MAX_ITEMS, z.record(z.string(), taggedAddress))),
  Weights: detail(fields({ Passing: uint16.min(1), Warning: uint16.default(0) })),
  EnableTagOverride: detail(z.boolean()),
  Namespace: z.string().optional(),
  Partition: ownPartition.nullable(),
  Check: check.optional(),
  Checks: atMost(MAX_CHECKS, z.array(check)).optional(),
});

export const checkUpdate = fields({ Status: status, Output: z.string().default('') });

interface Circumstances {
  readonly ns: string;
  /** The caller's address. It stands for that of Consul's agent, which runs on the host of the service. */
  readonly from: string;
  /** The instance as it is registered now. */
  readonly old: Instance | null;
  readonly replacesChecks: boolean;
}

/** As in Consul, a check keeps its status, and one that is not named again stays unless the caller says otherwise. */
export function toRegisterCommand(
  body: z.output<typeof registration>,
  { ns, from, old, replacesChecks }: Circumstances,
): JsonObject {
  const { Name: service, ID: id = service, Address: address, Port: port, Tags: tags = [] } = body;
  const oldChecks = old?.checks ?? [];
  const { details } = splitDetails(old?.meta ?? {});
  const [oldNotes, oldWaits] = [new Map(details.notes), new Map(details.deregisterAfterMs)];
  const defaultName = `Service '${service}' check`;
  const named = [body.Check ?? {}, ...(body.Checks ?? [])]
    .filter(({ TTL }) => TTL !== undefined)
    .map(({ CheckID, Name, Status, TTL, Notes, DeregisterCriticalServiceAfter: waitMs }, at, all) => {
      const checkId = CheckID ?? `service:${id}${all.length === 1 ? '' : `:${at + 1}`}`;
      const name = Name ?? storableName(defaultName);
      const isKnown = oldChecks.some((known) => known.id === checkId);
      return { check: { id: checkId, name, status: isKnown ? undefined : Status, ttlMs: TTL }, note: Notes, waitMs };
    });
  const kept = oldChecks
    .filter((known) => !replacesChecks && !named.some(({ check }) => check.id === known.id))
    .map(({ id, name, ttlMs }) => ({
      check: { id, name: storableName(name), ttlMs: ttlMs ?? undefined },
      note: oldNotes.get(id),
      waitMs: oldWaits.get(id),
    }));
  const checks = [...named, ...kept];
  const notes = checks.flatMap(({ check, note }): [string, string][] => (note === undefined ? [] : [[check.id, note]]));
  const waits = checks.flatMap(({ check, waitMs = 0 }): [string, number][] => (waitMs > 0 ? [[check.id, waitMs]] : []));
  const meta = withDetails(body.Meta ?? {}, {
    deregisterAfterMs: waits.length > 0 ? waits : undefined,
    socketPath: body.SocketPath,
    weights: body.Weights,
    locality: body.Locality,
    enableTagOverride: body.EnableTagOverride || undefined,
    nodeAddress: address === '' ? from : undefined,
    taggedAddresses: body.TaggedAddresses,
    notes: notes.length > 0 ? notes : undefined,
  });
  return { op: 'register', ns, service, id, address, port, tags, meta, checks: checks.map(({ check }) => check) };
}

/** A default name can exceed the limit. The state machine then chooses its own. */
function storableName(name: string): string | undefined {
  return Buffer.byteLength(name) <= NAME.maxBytes ? name : undefined;
}
