import assert from 'node:assert/strict';
import path from 'node:path';
import { CATALOGUE, importsOf, sources } from './helpers/sources.ts';

const COMMAND = 'engine/model/command.ts';

/** The layers that products and workflows are both built on. */
const BASE = ['engine/rules', 'engine/model', 'engine/system', 'engine/formats', 'engine/disk', 'engine/live'];
/** The files directly in `engine/products`, which are the only way from shared code to a product. */
const REGISTRY = 'engine/products/*';
const BELOW_OPERATIONS = [...BASE, REGISTRY, 'engine/sites', 'engine/cluster'];
const BELOW_WORKFLOWS = [...BELOW_OPERATIONS, 'engine/operations', 'engine/report'];
const ENGINE = [...BELOW_WORKFLOWS, 'engine/workflows', 'engine/raft', 'engine/library'];

/** What every part of the embedded engine above its core builds on. None of it reaches the disk or the network. */
const FORMATS = [
  'engine/raft/native',
  'engine/raft/ports',
  'engine/raft/core',
  'engine/model',
  'engine/system/crc32c.ts',
];

/** Each of these may import only those before it. */
const OPERATIONS = [
  'steps',
  'observe',
  'change',
  'members',
  'restart',
  'rejoin',
  'snapshot',
  'replay',
  'install',
  'restore',
  'rehearse',
];

/** The other workflows that each one builds on. They stand before it, so that no two import each other. */
const WORKFLOWS: Readonly<Record<string, readonly string[]>> = {
  bench: [],
  histories: [],
  inspect: [],
  lab: [],
  membership: [],
  profiles: [],
  repository: [],
  upgrade: [],
  doctor: ['upgrade'],
  runbook: ['upgrade'],
  keys: ['repository'],
  recover: ['repository'],
  drill: ['doctor', 'histories', 'lab', 'recover', 'repository'],
};

/** The parts of workflows that run practice clusters, which consist of the embedded engine. */
const PRACTICE =
  /^engine\/workflows\/(?:lab\/|bench\/certificates\.ts|drill\/(?:stage\/lab-stage|scenarios\/(?:disks|failover|partition))\.ts)/;

/** What each folder may import from, besides itself and `engine/errors.ts`. */
const ARROWS: Readonly<Record<string, readonly string[]>> = {
  'engine/rules': [],
  'engine/model': [],
  'engine/system': ['engine/model'],
  'engine/formats': ['engine/system', 'engine/model'],
  'engine/disk': ['engine/rules', 'engine/formats', 'engine/system', 'engine/model'],
  'engine/live': ['engine/system', 'engine/model'],

  'engine/raft/core': ['engine/model/raft.ts'],
  'engine/raft/ports': ['engine/raft/core', 'engine/model'],
  'engine/raft/native': FORMATS,
  'engine/raft/storage': FORMATS,
  'engine/raft/machines': FORMATS,
  'engine/raft/runtime': ['engine/raft/storage', ...FORMATS],
  'engine/raft/adapters': ['engine/system', ...FORMATS],
  'engine/raft/client': ['engine/raft/adapters', 'engine/system/connection-trouble.ts', ...FORMATS],
  'engine/raft/access': FORMATS,
  'engine/raft/telemetry': ['engine/raft/runtime', ...FORMATS],
  'engine/raft/gateway': [
    'engine/raft/access',
    'engine/raft/client',
    'engine/raft/machines',
    'engine/raft/adapters',
    ...FORMATS,
  ],
  'engine/raft/node': ['engine/system', 'engine/model', 'engine/raft'],
  'engine/library': ['engine/system', 'engine/model', 'engine/raft'],

  'engine/products/etcd': [...BASE, 'engine/products/product.ts'],
  'engine/products/hashicorp': [...BASE, 'engine/products/product.ts'],
  'engine/products/embedded': [...BASE, 'engine/products/product.ts', 'engine/raft'],
  'engine/products': BASE,

  'engine/report': ['engine/model'],
  'engine/sites': [...BASE, REGISTRY],
  'engine/cluster': [...BASE, REGISTRY, 'engine/sites'],
  ...Object.fromEntries(
    OPERATIONS.map((name, at) => [
      `engine/operations/${name}`,
      [...BELOW_OPERATIONS, ...OPERATIONS.slice(0, at).map((other) => `engine/operations/${other}`)],
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(WORKFLOWS).map(([name, others]) => [
      `engine/workflows/${name}`,
      [...BELOW_WORKFLOWS, ...others.map((other) => `engine/workflows/${other}`)],
    ]),
  ),

  cli: ENGINE,
  commands: ['cli', ...ENGINE],
  rescue: ['cli', 'commands'],
  thread: ['cli', 'commands'],
};

function layerOf(file: string): string | undefined {
  return Object.keys(ARROWS).find((layer) => file.startsWith(`${layer}/`));
}

function isAllowed(from: string, to: string): boolean {
  return (
    to.startsWith(`${from}/`) ||
    to === 'engine/errors.ts' ||
    (ARROWS[from] ?? []).some(
      (layer) => to.startsWith(`${layer}/`) || to === layer || `${path.dirname(to)}/*` === layer,
    )
  );
}

/** Each cycle that a walk along the imports runs into, as the files on it. */
function cyclesIn(targets: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = [];
  const done = new Set<string>();
  const visit = (file: string, trail: readonly string[]): void => {
    if (trail.includes(file)) cycles.push([...trail.slice(trail.indexOf(file)), file].join(' -> '));
    if (done.has(file)) return;
    done.add(file);
    for (const target of targets.get(file) ?? []) visit(target, [...trail, file]);
  };
  for (const file of targets.keys()) visit(file, []);
  return cycles;
}

describe('layers', () => {
  const all = sources();

  it('knows the layer of every file', () => {
    const strangers = all
      .filter(({ file }) => layerOf(file) === undefined && file !== 'engine/errors.ts')
      .map(({ file }) => file);
    assert.deepEqual(strangers, [], 'a new folder needs its arrow in this test');
  });

  it('has imports that point one way', () => {
    const wrong = all.flatMap(({ file, text }) => {
      const from = layerOf(file);
      const targets = importsOf(text)
        .filter((text) => text.startsWith('.'))
        .map((text) => path.join(path.dirname(file), text));
      return targets
        .filter((to) => !(PRACTICE.test(file) && to.startsWith('engine/raft/')))
        .filter((to) => (from === undefined ? ![CATALOGUE, COMMAND].includes(to) : !isAllowed(from, to)))
        .map((to) => `${file} -> ${to}`);
    });
    assert.deepEqual(wrong, []);
  });

  it('allows no two workflows to import each other', () => {
    assert.deepEqual(cyclesIn(new Map(Object.entries(WORKFLOWS))), []);
  });

  it('has no import cycles, those of types included', () => {
    const targets = new Map(
      all.map(({ file, text }) => [
        file,
        importsOf(text)
          .filter((name) => name.startsWith('.'))
          .map((name) => path.join(path.dirname(file), name)),
      ]),
    );
    assert.deepEqual(cyclesIn(targets), []);
  });
});
