import { z } from 'zod';
import { MACHINE_NAMES, hasGateway } from '../../model/machine-names.ts';
import { LINEAGE_ID } from '../core/configuration.ts';
import { addressProblem, idProblem } from '../core/member-fields.ts';
import { TICK_MS } from '../core/settings.ts';
import { MAX_INCREMENTS } from '../native/snapshot-manifest.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

function checkedText(problemOf: (text: string) => string | null): z.ZodString {
  return z.string().superRefine((text, context) => {
    const message = problemOf(text);
    if (message !== null) context.addIssue({ code: 'custom', message });
  });
}

export const memberIdSchema = checkedText(idProblem);
export const addressSchema = checkedText(addressProblem);

const listedMember = z.strictObject({
  id: memberIdSchema,
  name: z.string().min(1).max(200).optional(),
  address: addressSchema,
});

/** Pods of a StatefulSet: `<name>-0.<service>:<port>` up to `<name>-<replicas - 1>`, ids are the pods' names. */
const statefulSet = z.strictObject({
  dns: z.strictObject({
    service: z.string().regex(/^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$/, 'must be a host name'),
    name: memberIdSchema,
    port: z.int().min(1).max(65_535),
    replicas: z.int().min(1).max(9),
  }),
});

/** Milliseconds; whole ticks (heartbeat * 3 <= min, min * 2 <= max). */
const ticksMs = z.int().min(TICK_MS).max(60_000).multipleOf(TICK_MS, `must be a multiple of ${TICK_MS} ms`);
const explicitTiming = z
  .strictObject({ heartbeatMs: ticksMs, electionMinMs: ticksMs, electionMaxMs: ticksMs })
  .refine((timing) => timing.heartbeatMs * 3 <= timing.electionMinMs, {
    path: ['electionMinMs'],
    message: 'must be at least three times heartbeatMs',
  })
  .refine((timing) => timing.electionMinMs * 2 <= timing.electionMaxMs, {
    path: ['electionMaxMs'],
    message: 'must be at least twice electionMinMs',
  });

/** Two values of 1 MiB, as in a swap of one for the other, and the key. */
const MAX_COMMAND_BYTES = 2 * MIB + 8 * 1024;

const limits = z.strictObject({
  /** Largest command a client may propose. */
  maxCommandBytes: z.int().min(1).max(MAX_COMMAND_BYTES).default(MAX_COMMAND_BYTES),
  /** Above this many bytes not yet committed, proposals are refused as overloaded. */
  maxUncommittedBytes: z
    .int()
    .min(MIB)
    .max(1024 * MIB)
    .default(64 * MIB),
  /** Entries kept behind the older snapshot for members that lag. */
  compactionMargin: z.int().min(0).max(10_000_000).default(10_000),
  maxPendingReads: z.int().min(1).max(1_000_000).default(65_536),
});

const snapshot = z.strictObject({
  /** Entries after which a snapshot is taken. */
  entries: z.int().min(10).max(100_000_000).default(100_000),
  /** Payload bytes after which a snapshot is taken. */
  bytes: z
    .int()
    .min(64 * KIB)
    .max(1024 * 1024 * MIB)
    .default(256 * MIB),
  /** Increments that may follow a full snapshot. Off by default: a copy of one file of a chain is not a backup. */
  increments: z.int().min(0).max(MAX_INCREMENTS).default(0),
});

export function isUrl(text: string): boolean {
  return /^[a-z]+:\/\//i.test(text);
}

/** A password in a URL would end up in logs. */
function webUrl(text: string): URL | null {
  const url = URL.canParse(text) ? new URL(text) : null;
  return url !== null && /^https?:$/.test(url.protocol) && url.username + url.password === '' ? url : null;
}

const auth = z.strictObject({
  /** A JSON Web Key Set: file or URL. */
  keys: z
    .string()
    .min(1)
    .refine((text) => {
      const url = webUrl(text);
      return url === null ? !isUrl(text) : url.protocol === 'https:' || isLoopback(`${url.hostname}:0`);
    }, 'must be a file, or an https URL without a password (http on loopback only)'),
  issuer: z.string().min(1),
  /** Default: the cluster id. */
  audience: z.string().min(1).optional(),
  rolesClaim: z.string().min(1).default('roles'),
});

const encryption = z.union(
  [z.strictObject({ keyFile: z.string().min(1) }), z.strictObject({ keyCommand: z.string().min(1) })],
  'must be {keyFile: <file>} or {keyCommand: <command>}',
);

const tracing = z.strictObject({
  /** The collector that receives spans by OTLP over HTTP. Without one, traces appear only in the log. */
  otlp: z
    .string()
    .refine((text) => webUrl(text) !== null, 'must be a URL without a password, like http://collector:4318/v1/traces')
    .optional(),
  maxPerSecond: z.int().min(1).max(1000).default(100),
});

export const nodeConfigSchema = z
  .strictObject({
    clusterId: memberIdSchema,
    /**
     * The cluster's generation, which each forced recovery increases. A value of 2 or more replaces initialMembers and
     * join, because such a member was recovered or is joining.
     */
    generation: z.int().min(1).max(1_000_000).optional(),
    /**
     * The lineage of the cluster to join, as `member add` prints it. By default it is taken from the first member that
     * calls.
     */
    lineageId: z.string().regex(LINEAGE_ID, 'must be 32 hexadecimal digits').optional(),
    member: z.union([
      z.strictObject({ id: memberIdSchema, name: z.string().min(1).max(200).optional() }),
      z.literal('hostname'),
    ]),
    dataDir: z.string().min(1),
    listen: addressSchema,
    /** The address that peers and clients use. Default: the member's address in `initialMembers`, else `listen`. */
    advertise: addressSchema.optional(),
    initialMembers: z.union([z.array(listedMember).min(1).max(9), statefulSet]).optional(),
    /** True: starts empty and waits until a leader adds it. */
    join: z.boolean().default(false),
    tls: z.strictObject({ ca: z.string().min(1), cert: z.string().min(1), key: z.string().min(1) }).optional(),
    /** Plain connections, on loopback addresses only: to try things out. */
    insecureLoopback: z.boolean().default(false),
    timing: z.union([z.enum(['fast', 'calm']), explicitTiming]).default('fast'),
    machine: z.enum(MACHINE_NAMES).default('kv'),
    /** Serves the state machine by HTTP as well. `insecureLoopback`: in plain text, though the member has certificates. */
    http: z.strictObject({ listen: addressSchema, insecureLoopback: z.boolean().default(false) }).optional(),
    auth: auth.optional(),
    encryption: encryption.optional(),
    metrics: z.strictObject({ listen: addressSchema }).optional(),
    tracing: tracing.optional(),
    snapshot: snapshot.prefault({}),
    limits: limits.prefault({}),
    /** Space set aside so that a full disk leaves room to recover. */
    ballastBytes: z
      .int()
      .min(0)
      .max(1024 * MIB)
      .default(64 * MIB),
    /** Marks a member of a practice cluster: it lives and dies with its supervisor, and can be made to misbehave. */
    lab: z.strictObject({}).optional(),
  })
  // oxlint-disable-next-line complexity -- a flat list of independent rules
  .superRefine((config, context) => {
    const { http, tls, insecureLoopback, initialMembers } = config;
    const refuse = (path: string[], message: string): void => context.addIssue({ code: 'custom', path, message });
    if (http !== undefined && !hasGateway(config.machine))
      refuse(['http'], `is for the machines config and registry, not ${config.machine}`);
    if (http !== undefined && (insecureLoopback || http.insecureLoopback) && !isLoopback(http.listen))
      refuse(['http', 'listen'], 'must be a loopback address without certificates');
    if ((tls === undefined) !== insecureLoopback)
      refuse(['tls'], tls === undefined ? 'is missing' : 'and insecureLoopback cannot be combined');
    if (config.auth !== undefined && insecureLoopback)
      refuse(['auth'], 'needs tls: without it, anybody can pose as a member');
    if (insecureLoopback && !isLoopback(config.listen))
      refuse(['listen'], 'must be a loopback address with insecureLoopback');
    if (config.join && initialMembers !== undefined) refuse(['initialMembers'], 'and join cannot be combined');
    const isLater = (config.generation ?? 1) > 1;
    if (isLater && initialMembers !== undefined)
      refuse(['initialMembers'], `belong to generation 1, not to ${config.generation}`);
    if (config.lineageId !== undefined && !isLater) refuse(['lineageId'], 'needs a generation above 1');
    if (!config.join && !isLater && initialMembers === undefined) refuse(['initialMembers'], 'is missing');
  });

/** The file as written, checked and with defaults. */
export type RawNodeConfig = z.output<typeof nodeConfigSchema>;

export function isLoopback(address: string): boolean {
  const host = address.slice(0, address.lastIndexOf(':'));
  return host === 'localhost' || host === '[::1]' || /^127(\.\d{1,3}){3}$/.test(host);
}
