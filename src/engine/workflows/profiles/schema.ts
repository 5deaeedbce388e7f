// What a profile may hold. Each key has the name and the spelling of its flag, so a duration stays the text that was written.
import { z } from 'zod';
import { UsageError } from '../../errors.ts';
import { parseDuration, showList } from '../../model/measure-words.ts';
import { REPOSITORY_LOCATION } from '../../model/repository-location.ts';
import { parsePeriod } from '../../model/retention-period.ts';
import { CLUSTER_KINDS } from '../../products/index.ts';

const oneOrMore = (item: z.ZodString) => z.union([item.transform((text) => [text]), z.array(item).min(1)]);
const texts = oneOrMore(z.string());
const filled = z.string().regex(/\S/, 'must not be empty');
const count = z.number().int().min(1);

const parsedBy = (parse: (text: string) => unknown) =>
  z.string().superRefine((text, context) => {
    try {
      parse(text);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      context.addIssue({ code: 'custom', message: `${error.message}. ${error.hint}` });
    }
  });
const duration = parsedBy(parseDuration);

/** Where servers run, and how they are controlled. */
const PLACE = z.strictObject({
  host: texts,
  container: texts,
  statefulset: z.string(),
  context: z.string(),
  kubeconfig: z.string(),
  'helper-image': z.string(),
  from: z.string(),
  'service-stop': z.string(),
  'service-start': z.string(),
});

const SPARES = PLACE.partial().refine(
  ({ host, container, statefulset }) => (host ?? container ?? statefulset) !== undefined,
  'needs host, container or statefulset',
);

export const PROFILE = z
  .strictObject({
    endpoint: texts,
    'cluster-kind': z.enum(CLUSTER_KINDS),
    region: z.string(),
    cacert: z.string(),
    cert: z.string(),
    key: z.string(),
    'tls-server-name': z.string(),
    'token-file': z.string(),
    ...PLACE.shape,
    'sudo-password-file': z.string(),
    'unseal-command': filled,

    repo: z.string().regex(REPOSITORY_LOCATION, 'must be a directory, or s3://bucket/prefix'),
    identity: filled,
    recipient: oneOrMore(filled),
    'no-encryption': z.boolean(),

    check: oneOrMore(filled),
    spares: z.union([oneOrMore(filled), SPARES]),
    rto: duration,
    rpo: duration,
    'allow-address': oneOrMore(filled),
    'allow-server-address': oneOrMore(filled),

    interval: duration,
    'snapshot-every': duration,
    'snapshots-only-every': duration,
    'rehearse-every': duration,
    keep: count,
    'keep-within': parsedBy(parsePeriod),
    'keep-daily': count,
    'keep-weekly': count,
    'keep-monthly': count,
    'keep-yearly': count,
    metrics: filled,
    standby: z.boolean(),
    'rehearse-token-file': filled,
    'login-role': filled,
    'login-path': filled,
    'login-token-file': filled,
  })
  .partial()
  .refine((profile) => profile['no-encryption'] !== true || profile.recipient === undefined, {
    path: ['no-encryption'],
    message: 'cannot be combined with recipient',
  });

export type WrittenProfile = z.output<typeof PROFILE>;
export type Place = z.output<typeof SPARES>;

export const PROFILE_HINT = `Below "profiles:", each name holds any of ${showList(Object.keys(PROFILE.shape))}`;

/** A configuration whose profiles are not checked. */
export const ANY_PROFILES = z.strictObject({ profiles: z.record(z.string(), z.unknown()).nullable() });
