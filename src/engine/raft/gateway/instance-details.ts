import { z } from 'zod';
import { type Instance, MAX_ITEMS, MAX_TEXT_BYTES } from '../machines/registry/registry-program.ts';
import { HttpError } from './http-server.ts';

/** Consul reserves the names that begin with `consul-`, so its clients do not use these. */
const PREFIX = 'consul-gateway-';

const stored = z
  .object({
    /** The address from which an instance without one was registered. */
    nodeAddress: z.string(),
    socketPath: z.string(),
    locality: z.object({ Region: z.string(), Zone: z.string() }),
    weights: z.object({ Passing: z.number(), Warning: z.number() }),
    enableTagOverride: z.boolean(),
    taggedAddresses: z.record(z.string(), z.object({ Address: z.string(), Port: z.number() })),
    /** `DeregisterCriticalServiceAfter`, by check. */
    deregisterAfterMs: z.array(z.tuple([z.string(), z.number()])),
    notes: z.array(z.tuple([z.string(), z.string()])),
  })
  .partial();

/**
 * The parts of a registration that only Consul's API knows. They are kept as JSON in numbered items of `meta`, because
 * members of every version apply that alike, while an older one would refuse a command with a new field.
 */
export type Details = z.output<typeof stored>;

type Meta = Instance['meta'];

/**
 * Adds the details for which `meta` leaves room, in the order of their fields.
 * @throws {HttpError} When `meta` uses a reserved name.
 */
export function withDetails(meta: Meta, details: Details): Meta {
  const items = Object.entries(meta);
  if (items.some(([name]) => name.startsWith(PREFIX)))
    throw new HttpError(400, `body: Meta: names that begin with ${PREFIX} are reserved`);
  let kept: Details = {};
  let pieces: string[] = [];
  for (const [name, value] of Object.entries(details)) {
    if (value === undefined) continue;
    const more = { ...kept, [name]: value };
    const split = splitText(JSON.stringify(more), MAX_ITEMS - items.length);
    if (split !== null) [kept, pieces] = [more, split];
  }
  return Object.fromEntries([...items, ...pieces.map((piece, part) => [`${PREFIX}${part}`, piece] as const)]);
}

/** Cuts a text into values for `meta`. Returns null if that takes more than `maxPieces`. */
function splitText(text: string, maxPieces: number): string[] | null {
  const pieces: string[] = [];
  for (let rest = text; rest !== '';) {
    const piece = firstBytes(rest, MAX_TEXT_BYTES);
    if (pieces.push(piece) > maxPieces) return null;
    rest = rest.slice(piece.length);
  }
  return pieces;
}

export function splitDetails(meta: Meta): { readonly meta: Meta; readonly details: Details } {
  let text = '';
  for (let part = 0; `${PREFIX}${part}` in meta; part++) text += meta[`${PREFIX}${part}`];
  if (text === '') return { meta, details: {} };
  try {
    const own = Object.entries(meta).filter(([name]) => !name.startsWith(PREFIX));
    return { meta: Object.fromEntries(own), details: stored.parse(JSON.parse(text)) };
  } catch {
    // A client of the gRPC port can store anything under these names. It is then ordinary meta.
    return { meta, details: {} };
  }
}

/** A character is never cut in two. */
export function firstBytes(text: string, bytes: number): string {
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);
}
