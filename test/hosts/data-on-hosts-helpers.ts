import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { type Bed, LAPTOP } from './bed/bed.ts';

/** It is random, because the laptop sees the work tree. */
export const SECRET = `secret-${crypto.randomUUID()}`;

/** Writes values of 30 KB that cannot be compressed much, below `filler/`, through one host of a bed of etcd. */
export async function fillEtcd(bed: Bed, via: number, transactions: number): Promise<void> {
  const put = 'for k in $(seq 30); do echo "put filler/$t-$k $(head -c 22500 /dev/urandom | base64 -w 0)"; done';
  const script = `for t in $(seq ${transactions}); do { echo; ${put}; echo; echo; } | etcdctl --endpoints ${bed.endpoint(via)} txn; done`;
  await bed.client(['sh', '-ec', script]);
  // A recovery reads the last entries of the log and the last page of the database.
  for (let number = 0; number < 8; number++) await bed.put(`small-${number}`, 'value', via);
}

/** The hash of all keys and values that a member serves. */
export async function digestOfKeys(bed: Bed, n: number): Promise<string> {
  return bed.client([
    'sh',
    '-ec',
    `etcdctl --endpoints ${bed.endpoint(n)} get '' --prefix --consistency s | sha256sum`,
  ]);
}

export async function assertNotOnLaptop(bed: Bed, value: string): Promise<void> {
  const found = await bed.tryRoot(LAPTOP, 'grep -rlsF -D skip -e "$1" /home /tmp /var /dev/shm', value);
  assert.equal(found.stdout, '');
}
