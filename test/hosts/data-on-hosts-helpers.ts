import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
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

/** The hashes of a stopped member's files, and its settings. */
export function digestsOfFiles(bed: Bed, n: number): Promise<string> {
  const hashes = 'find member -type f ! -name "*.tmp" | sort | xargs sha256sum';
  return bed.root(n, `cd /var/lib/etcd; ${hashes}; cat /etc/default/etcd`);
}

export async function assertNotOnLaptop(bed: Bed, value: string): Promise<void> {
  const found = await bed.tryRoot(LAPTOP, 'grep -rlsF -D skip -e "$1" /home /tmp /var /dev/shm', value);
  assert.equal(found.stdout, '');
}

/** Overwrites the header of a leaf in the middle of a stopped member's database. */
export async function breakPage(bed: Bed, n: number): Promise<void> {
  const db = fs.readFileSync(bed.path(n, '/var/lib/etcd/member/snap/db'));
  const offsets: number[] = [];
  for (let at = db.indexOf('filler/2-15'); at !== -1; at = db.indexOf('filler/2-15', at + 1)) offsets.push(at);
  for (const offset of offsets) {
    let page = Math.floor(offset / 4096);
    while (page > 2 && db.readBigUInt64LE(page * 4096) !== BigInt(page)) page--;
    await bed.root(n, `dd if=/dev/zero of=/var/lib/etcd/member/snap/db bs=4096 seek=${page} count=1 conv=notrunc`);
  }
}

/** Limits both directions of the laptop's link. The hosts reach each other at full speed. */
export async function limitLink(bed: Bed, mbit: string): Promise<void> {
  const bridge = fs.readFileSync(path.join(bed.directory, 'pid'), 'utf8').trim();
  const limit = ['root', 'tbf', 'rate', `${mbit}mbit`, 'burst', '16kb', 'latency', '200ms'];
  execFileSync('nsenter', ['-t', bridge, '-n', 'tc', 'qdisc', 'replace', 'dev', `port${LAPTOP}`, ...limit]);
  await bed.root(LAPTOP, 'tc qdisc replace dev eth0 "$@"', ...limit);
}
