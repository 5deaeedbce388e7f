import { z } from 'zod';

/** `?stale` and `?stale=1` are true, `?stale=false` is not. */
export const queryFlag = z.string().transform((text) => !['false', '0'].includes(text));

const UNIT_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 } as const;

/** `15s`, `1m30s`; a number alone means seconds. */
export const duration = z
  .string()
  .regex(/^(\d+|(\d+(\.\d+)?(ms|s|m|h))+)$/, 'is a duration such as 15s or 1m30s')
  .transform((text) => {
    if (/^\d+$/.test(text)) return 1000 * Number(text);
    const parts = text.matchAll(/(\d+(?:\.\d+)?)(ms|s|m|h)/g);
    return Math.round(
      [...parts].reduce((sum, [, n, unit]) => sum + Number(n) * UNIT_MS[unit as keyof typeof UNIT_MS], 0),
    );
  });

/** How fresh an answer has to be. With `index`, that of the last answer, the call waits up to `wait` for a newer one. */
export const reading = z.object({
  stale: queryFlag.default(false),
  index: z.coerce.number().int().min(0).default(0),
  wait: duration.optional(),
});

export type Reading = z.output<typeof reading>;
