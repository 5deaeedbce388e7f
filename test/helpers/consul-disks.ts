import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from './cli.ts';

const CASES = path.join(ROOT, 'fixtures/cases/hashicorp-read');

/** The server of `consul-one-server`. */
export const ONE = { id: '00000000-0000-4000-8000-000000000001', address: '127.0.0.1:21445' };

/** A data directory of Consul, and what Consul 1.8.7 does when it is started on it. */
export interface ConsulDisk {
  name: string;
  /** Folder of the data that it is made of. */
  from: 'consul-one-server' | 'consul-protocol-2' | 'consul-three-snapshots';
  change: (directory: string) => void;
  starts: boolean | null;
  says: string | null;
}

/** Unpacks the data below `into` and makes the one change. */
export function layConsulDisk(disk: ConsulDisk, into: string): string {
  const directory = path.join(into, disk.name.replaceAll(/[^a-z0-9]+/gi, '-'));
  fs.mkdirSync(directory, { recursive: true });
  execFileSync('tar', ['-xzf', path.join(CASES, disk.from, 'data.tar.gz'), '-C', directory]);
  disk.change(directory);
  return directory;
}

const LOG = 'raft/raft.db';
const PAGE = 4096;
const PARSE = 'recovery failed to parse peers.json';

function one(
  name: string,
  change: ConsulDisk['change'],
  starts: boolean | null,
  says: string | null = null,
  from: ConsulDisk['from'] = 'consul-one-server',
): ConsulDisk {
  return { name, from, change, starts, says };
}

/** `text` is what stands in peers.json. */
function peers(name: string, text: unknown, says: string | null): ConsulDisk {
  const content = typeof text === 'string' ? text : JSON.stringify(text);
  const write = (directory: string): void => fs.writeFileSync(path.join(directory, 'raft/peers.json'), content);
  return one(`peers.json: ${name}`, write, says === null, says);
}

function nodeId(name: string, text: string, says: string | null): ConsulDisk {
  const write = (directory: string): void => fs.writeFileSync(path.join(directory, 'node-id'), text);
  return one(`node-id: ${name}`, write, says === null, says);
}

/** Changes the page with the free pages; `at` is where it begins. */
function freelist(change: (file: Buffer, at: number) => void): ConsulDisk['change'] {
  return (directory) => {
    const file = path.join(directory, LOG);
    const bytes = fs.readFileSync(file);
    const metas = [0, PAGE].map((at) => ({
      txid: bytes.readBigUInt64LE(at + 64),
      freelist: Number(bytes.readBigUInt64LE(at + 48)),
    }));
    metas.sort((a, b) => Number(b.txid - a.txid));
    change(bytes, (metas[0]?.freelist ?? 0) * PAGE);
    fs.writeFileSync(file, bytes);
  };
}

function snapshotIn(directory: string): string {
  const all = path.join(directory, 'raft/snapshots');
  return path.join(all, fs.readdirSync(all).sort().at(-1) ?? '');
}

function withSmallKeys(directory: string): void {
  const file = path.join(snapshotIn(directory), 'meta.json');
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('"Term"', '"term"').replace('"Index"', '"index"'));
}

/** A copy of the snapshot that was cut off on its way; `index` is what its name says. */
function halfSnapshot(index: number): ConsulDisk['change'] {
  return (directory) => {
    const from = snapshotIn(directory);
    const id = `2-${index}-1999999999999`;
    const to = path.join(path.dirname(from), id);
    fs.cpSync(from, to, { recursive: true });
    const meta = path.join(to, 'meta.json');
    const stored = JSON.parse(fs.readFileSync(meta, 'utf8')) as Record<string, unknown>;
    fs.writeFileSync(meta, JSON.stringify({ ...stored, ID: id, Index: index }));
    fs.truncateSync(path.join(to, 'state.bin'), 1000);
  };
}

/** A link to a file that is not there. */
const linkTo = (target: string) => (directory: string) => {
  remove(LOG)(directory);
  fs.symlinkSync(target, path.join(directory, LOG));
};

const gossip = (name: string, text: string) => (directory: string) => {
  fs.mkdirSync(path.join(directory, 'serf'), { recursive: true });
  fs.writeFileSync(path.join(directory, 'serf', name), text);
};

const remove = (name: string) => (directory: string) => fs.rmSync(path.join(directory, name), { recursive: true });

export const CONSUL_DISKS: readonly ConsulDisk[] = [
  one('as it was stopped', () => undefined, true),
  one('no raft.db', remove(LOG), true),
  one('an empty raft.db', (directory) => fs.truncateSync(path.join(directory, LOG)), true),
  one(
    'neither raft.db nor snapshots',
    (directory) => ['raft/snapshots', LOG].map((name) => remove(name)(directory)),
    true,
  ),
  one(
    'random bytes',
    (directory) => fs.writeFileSync(path.join(directory, LOG), Buffer.alloc(40_960, 7)),
    false,
    'invalid database',
  ),
  one('a raft.db cut in half', (directory) => fs.truncateSync(path.join(directory, LOG), 32_768), false),
  one(
    'a freelist of zeros',
    freelist((file, at) => file.fill(0, at, at + PAGE)),
    false,
    'cannot free page 0 or 1: 0',
  ),
  one(
    'a freelist with another id',
    freelist((file, at) => file.writeBigUInt64LE(7n, at)),
    false,
  ),
  one(
    'a freelist that claims too much',
    freelist((file, at) => file.writeUInt16LE(60_000, at + 10)),
    false,
  ),
  peers(
    'addresses alone',
    [ONE.address],
    `${PARSE}: json: cannot unmarshal string into Go value of type raft.configEntry`,
  ),
  peers('the name in place of the id', [{ ...ONE, id: 's1' }], 'not part of stable configuration, aborting election'),
  peers(
    'an id in capitals',
    [{ ...ONE, id: 'ABCDEF00-0000-4000-8000-000000000001' }],
    'not part of stable configuration, aborting election',
  ),
  peers('right', [ONE], null),
  peers(
    'other case of keys, and text behind it',
    `[{"ID": "${ONE.id}", "Address": "${ONE.address}"}]\nthe old ones: 10.0.0.1`,
    null,
  ),
  peers('empty', '', `${PARSE}: EOF`),
  peers('a comma too many', `[{"id": "${ONE.id}", "address": "${ONE.address}"},]`, PARSE),
  peers('a byte order mark', `\uFEFF${JSON.stringify([ONE])}`, PARSE),
  peers('no list', ONE, `${PARSE}: json: cannot unmarshal object into Go value of type []raft.configEntry`),
  peers(
    'a bare address',
    ONE.address,
    `${PARSE}: json: cannot unmarshal number into Go value of type []raft.configEntry`,
  ),
  peers(
    'an id that is a number',
    [{ ...ONE, id: 1 }],
    `${PARSE}: json: cannot unmarshal number into Go struct field configEntry.id of type raft.ServerID`,
  ),
  peers('no address', [{ id: ONE.id }], `${PARSE}: empty address in configuration`),
  peers('twice the same', [ONE, ONE], `${PARSE}: found duplicate ID in configuration: ${ONE.id}`),
  peers('no voter', [{ ...ONE, non_voter: true }], `${PARSE}: need at least one voter in configuration`),
  one(
    'peers.json without peers.info',
    (directory) => {
      fs.writeFileSync(path.join(directory, 'raft/peers.json'), '[]');
      remove('raft/peers.info')(directory);
    },
    true,
  ),
  one('peers.json: a directory', (directory) => fs.mkdirSync(path.join(directory, 'raft/peers.json')), false, PARSE),
  one('node-id: deleted', remove('node-id'), null),
  nodeId('capitals and a line end', `${ONE.id.toUpperCase()}\n`, null),
  nodeId('quotes', `"${ONE.id}"`, 'uuid string is wrong length'),
  nodeId('a name', 'server-1', 'uuid string is wrong length'),
  nodeId('36 bytes that are not all text', `${ONE.id.slice(0, 35)}\u0080`, 'uuid string is wrong length'),
  { ...nodeId('that of another server', ONE.id.replace('1', '2'), null), starts: null },
  nodeId('empty', '', 'uuid string is wrong length'),
  one(
    'the only snapshot changed',
    (directory) => fs.appendFileSync(path.join(snapshotIn(directory), 'state.bin'), 'x'),
    false,
    'failed to load any existing snapshots',
  ),
  one(
    'the only snapshot without meta.json',
    (directory) => fs.rmSync(path.join(snapshotIn(directory), 'meta.json')),
    false,
    'log not found',
  ),
  one('a newer snapshot cut off, which the log covers', halfSnapshot(85), true),
  one(
    'raft.db is a link to a disk that is not mounted',
    linkTo('/nowhere/consul/raft.db'),
    false,
    'no such file or directory',
  ),
  one('raft.db is a link in a circle', linkTo('raft.db'), null),
  one('an empty keyring', gossip('local.keyring', ''), false, 'Failed to configure keyring'),
  one('a keyring with a short key', gossip('remote.keyring', '["YWJj"]'), false, 'Failed to configure keyring'),
  one('a keyring', gossip('local.keyring', '["cg8StVXbQJ0gPvMd9o7yrg=="]'), true),
  one(
    'a file in place of serf',
    (directory) => {
      fs.rmSync(path.join(directory, 'serf'), { recursive: true, force: true });
      fs.writeFileSync(path.join(directory, 'serf'), '');
    },
    false,
    'not a directory',
  ),
  one('a meta.json with keys in small letters', withSmallKeys, true),
  one(
    'a copy beside the snapshot',
    (directory) => fs.cpSync(snapshotIn(directory), `${snapshotIn(directory)}.bak`, { recursive: true }),
    true,
  ),
  one(
    'a third snapshot that is whole',
    () => undefined,
    false,
    'failed to load any existing snapshots',
    'consul-three-snapshots',
  ),
  one('ids that are addresses', () => undefined, null, null, 'consul-protocol-2'),
];
