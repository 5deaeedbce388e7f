import { UsageError } from '../../engine/errors.ts';

const SIZE_BYTES: Readonly<Record<string, number>> = {
  b: 1,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  tb: 1e12,
  kib: 1024,
  mib: 1024 ** 2,
  gib: 1024 ** 3,
  tib: 1024 ** 4,
};

/** Bytes of `64KiB`, `1GB`, `512B`; a bare number is bytes. */
export function parseSize(text: string): number {
  const match = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(text);
  const unit = SIZE_BYTES[(match?.[2] || 'b').toLowerCase()];
  const total = match && unit !== undefined ? Math.round(Number(match[1]) * unit) : Number.NaN;
  if (Number.isSafeInteger(total)) return total;
  throw new UsageError(`"${text}" is not a size`, 'Write a number and a unit: 64KiB, 10MB, 1GB');
}
