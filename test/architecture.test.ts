import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { CATALOGUE, importsOf, type Source, sources, SRC } from './helpers/sources.ts';

const MAX_LINES = 600;

/** The names under which the code holds a sentence that is meant for people. */
const SENTENCE = String.raw`(?:message|detail|fix|hint|problem|reason|alarm|complaint|explanation|why|wayBack|safeToStop)`;

/** Ways to decide by the wording of a sentence, or to take one apart. Shortening one with `slice(0, n)` is not. */
const READS_WORDING = [
  String.raw`\b${SENTENCE}\)?\??\.(?:startsWith|endsWith|includes|indexOf|match|search|replace)\(`,
  String.raw`\b${SENTENCE}\.slice\((?!0,)`,
  String.raw`\.(?:test|exec)\((?:[\w.?]*\b${SENTENCE}|String\((?:error|cause)\))\)`,
  String.raw`\b${SENTENCE} [!=]== '[^']* `,
  String.raw`\bString\((?:error|cause)\)\.(?:startsWith|endsWith|includes|match)\(`,
].map((pattern) => new RegExp(pattern));

/** The files that may do so, with the number of such lines in each. */
const WORDING_READERS: Readonly<Record<string, number>> = {
  // These read the text of another program or library that gives no code.
  'cli/frame/failure.ts': 1, // oclif
  'engine/sites/kubernetes/pod-service.ts': 1, // the kubelet, for a mark of our own
  'engine/sites/ssh/ssh.ts': 1, // OpenSSH
  'engine/products/etcd/live/detect.ts': 2, // etcd and grpc-js
  'engine/products/etcd/live/etcd-client.ts': 4,
  'engine/products/etcd/live/etcd-cluster.ts': 1,
  'engine/products/etcd/live/etcd-maintenance.ts': 1,
  'engine/products/etcd/live/etcd-failures.ts': 4,
  'engine/products/etcd/live/membership.ts': 1,
  'engine/products/hashicorp/live/consul-kv.ts': 1, // Consul
  'engine/products/hashicorp/rehearsal/nomad.ts': 1, // Nomad's log
  'engine/system/typed-yaml.ts': 1, // js-yaml
  'engine/system/yaml-words.ts': 3, // js-yaml and zod
  'engine/operations/install/plan/plan-file.ts': 1, // JSON.parse
  'engine/products/etcd/server.ts': 1,
  'engine/raft/adapters/lmdb-kv-store.ts': 1,
};

function countWordingReads(text: string): number {
  return text.split('\n').filter((line) => READS_WORDING.some((pattern) => pattern.test(line))).length;
}

const PRODUCT_FOLDER = /^engine\/products\/[^/]+\//;

/** The files outside the products and the embedded engine, which must work for any product. */
function isShared(file: string): boolean {
  return !PRODUCT_FOLDER.test(file) && !file.startsWith('engine/raft/');
}

const NAMES = String.raw`'(?:(?:etcd|consul|nomad|vault|rqlite|native|hashicorp)[\w/-]*|peers-json|raft-(?:boltdb|wal|snapshot|append|addresses))'`;

/** Ways to decide by the name of a product, a store or a recovery target. */
const COMPARES_NAME = [
  String.raw`[!=]== ${NAMES}|${NAMES} [!=]==|case ${NAMES}`,
  String.raw`${NAMES}[^[\]]*\]\)?\.(?:includes|has)\(`,
  String.raw`\.(?:includes|has|startsWith)\(${NAMES}`,
].map((pattern) => new RegExp(pattern));

/** The shared files that may do so, with the number of such lines in each. */
const NAME_COMPARISONS: Readonly<Record<string, number>> = {};

function countNameComparisons(text: string): number {
  return text.split('\n').filter((line) => COMPARES_NAME.some((pattern) => pattern.test(line))).length;
}

/** Lines that only a shell script has: the start or the end of a condition or a loop, or a command substitution alone. */
const SHELL_LINE = /^\s*(?:fi|done|esac)(?:\s*[<|>].*)?`?;?$|; (?:then|do)$|^\s*case [$"].* in$|^\s*\w+=\$[(\d]/m;

/** The files that may hold such lines. */
const SHELL_WRITERS = [
  'engine/workflows/runbook/shell-script.ts', // It writes a script for the operator.
  'engine/operations/steps/command-once.ts', // Its script runs on the operator's machine, and not as root on a host.
];

/** Ways to find out what a server is, other than through `observeCluster`. */
const SURVEYS =
  /\baccess\.ask\(|\bconfiguredIdentity\b|(?:[rR]ules|Rules\(\)\))\.identity\(|\bfindSilentFollowers\(|\baskServer\(/;

/** The files above `engine/cluster` that may do so, with the number of such lines in each. */
const SURVEYORS: Readonly<Record<string, number>> = {
  // These supply the view.
  'cli/cluster/live-command.ts': 1,
  'engine/operations/observe/probes.ts': 4,
  // These follow one server that they stop or start, or draft its settings.
  'engine/operations/change/gate.ts': 1,
  'engine/workflows/drill/staging/drill-hosts.ts': 1,
  'engine/operations/rejoin/forecast.ts': 1,
  'engine/operations/rejoin/join.ts': 5,
  'engine/operations/rejoin/stalled-learner.ts': 1,
  'engine/operations/restart/start-server.ts': 2,
  // It only chooses which server is stopped last, and works without any answer.
  'engine/operations/restart/stop-together.ts': 1,
  // It only chooses the order in which hosts are tried for a copy, and works without any answer.
  'engine/operations/rehearse/copy-elsewhere.ts': 1,
  // `doctor host` examines one server, and `doctor` reads the terms of its endpoints a second time.
  'engine/workflows/doctor/cluster/examine.ts': 1,
  'engine/workflows/doctor/host/gather-facts.ts': 1,
};

const OF_SERVER = String.raw`(?:\w+\.)*(?:identity\??\.(?:id|name|address)|(?:state|own)\??\.memberId|facts\.name)\b`;

/** Ways to match a host with a member, other than through `identify`. */
const MATCHES = new RegExp(
  [
    String.raw`[!=]== ${OF_SERVER}|${OF_SERVER} [!=]== (?!null|undefined)|includes\(${OF_SERVER}`,
    String.raw`\.id === id \|\| \w+\.name === name`,
    String.raw`member\.name === [\w.]*host\b`,
  ].join('|'),
);

/** The files above `engine/cluster` that may do so, with the number of such lines in each. */
const MATCHERS: Readonly<Record<string, number>> = {
  'engine/operations/rejoin/join.ts': 3, // It recognises the member that it has added itself.
  'engine/workflows/recover/run/survey.ts': 1, // It compares the hosts with each other.
};

function countAboveView(all: readonly Source[], pattern: RegExp): Record<string, number> {
  const counts = all
    .filter(({ file }) => /^(?:engine\/(?:workflows|operations)|cli|commands)\//.test(file))
    .map(({ file, text }) => [file, text.split('\n').filter((line) => pattern.test(line)).length] as const);
  return Object.fromEntries(counts.filter(([, count]) => count > 0));
}

/** The code that works on the operator's own clusters. The rest of `drill` starts servers of its own. */
const CHANGES_CLUSTERS =
  /^(?:engine\/workflows\/(?:recover|membership|upgrade|runbook|doctor|drill\/(?:staging|restore|stage\/own-cluster-stage|membership))|engine\/operations\/(?:members|restart|rejoin)|cli\/(?:cluster|recover|practice\/(?:host|staging)-drill)|commands\/(?:member|leader|upgrade|recover|runbook))/;

/** Stops or starts something that is not known to be harmless, or changes the members. */
const PASSES_BY_GATE =
  /(?<!\b(?:gate|pass|steps|stage|site|traffic|dependents|process|this|super|services\?))\.(?:stop|kill|start|startAnew|restart)(?:\?\.)?\(|\.changeMembership\(/;

/** The files that may do so, with the number of such lines in each. */
const BESIDE_GATE: Readonly<Record<string, number>> = {
  // These are programs beside the servers, and no members.
  'engine/operations/restart/dependents.ts': 2,
  // These only print the commands of an installer.
  'engine/workflows/recover/run/installer-procedure.ts': 5,
};

/** Begins a change, holds its gate, or takes steps that only the holder of one may take. */
const STEERS =
  /\bChange\.begin\(|\/change\/(?:change|gate)\.ts'|\bgate[.:]\S|\.gate\b|\b(?:whileLocked|runUpgrade|runMembership|applyCures|stepDown)\(/;

const SWAPS_DATA = /\b(?:setDataAside|installData|undoDataChange|finishInterruptedChange|applyOnHost)\(/;

describe('architecture', () => {
  const all = sources();

  it('reaches ssh only through the registry of transports', () => {
    const isOfSsh = (file: string): boolean => file.startsWith('engine/sites/ssh/');
    const users = all.filter(
      ({ file, text }) =>
        !isOfSsh(file) && importsOf(text).some((name) => isOfSsh(path.join(path.dirname(file), name))),
    );
    assert.deepEqual(
      users.map(({ file }) => file),
      ['engine/sites/transports.ts'],
    );
  });

  it('leaves it to the transport how a suggested command gets to a host', () => {
    const wrong = all.filter(({ file, text }) => !file.startsWith('engine/sites/ssh/') && /`ssh \$\{/.test(text));
    assert.deepEqual(
      wrong.map(({ file }) => file),
      [],
      'use commandOn',
    );
  });

  it('keeps shell scripts in files that shellcheck reads', () => {
    const found = all.filter(({ text }) => SHELL_LINE.test(text)).map(({ file }) => file);
    assert.deepEqual(
      found.filter((file) => !SHELL_WRITERS.includes(file)),
      [],
      'move it into a .sh file, and load that with shellScript',
    );
  });

  it('has every shell script that is named', () => {
    const engine = path.join(SRC, 'engine');
    const scripts = fs
      .readdirSync(engine, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.sh'));
    const named = all.flatMap(({ text }) =>
      [...text.matchAll(/'([\w/-]*shell\/[\w-]+\.sh)'/g)].map(([, name]) => name),
    );
    const included = scripts.flatMap((file) =>
      [...fs.readFileSync(path.join(engine, file), 'utf8').matchAll(/^\. (\S+\.sh)$/gm)].map(([, name = '']) =>
        path.join(path.dirname(file), name),
      ),
    );
    assert.deepEqual(
      [...named, ...included].filter((name) => !scripts.includes(name ?? '')),
      [],
    );
  });

  it('finds and changes servers only through their platform', () => {
    const direct = /\b(?:findServer|changeSettings|undoSettingsChange)\b[^;]*\/(?:find-server|change-settings)\.ts'/;
    const wrong = all.filter(({ text }) => direct.test(text)).map(({ file }) => file);
    assert.deepEqual(wrong, [], 'import it from sites/platforms.ts');
  });

  it('asks a host for its abilities, and not whether it is a container', () => {
    const asks = /\bhost\??\.container\b|\{ container(?:, \w+)* \}(?: = host\b|: Host\b|\) =>)|instanceof \w+Host\b/;
    const wrong = all.filter(({ file, text }) => !file.startsWith('engine/sites/') && asks.test(text));
    assert.deepEqual(
      wrong.map(({ file }) => file),
      [],
      'use host.abilities or sites/inside-server.ts',
    );
  });

  it('asks a service for what it can do, and not whether it is a pod or a container', () => {
    const asks = /\.kind [!=]== '(?:pod|container)'/;
    const wrong = all.filter(({ file, text }) => !file.startsWith('engine/sites/') && asks.test(text));
    assert.deepEqual(
      wrong.map(({ file }) => file),
      [],
      'use host.abilities or host.orchestrator',
    );
  });

  it('lets no workflow survey a cluster by itself', () => {
    assert.deepEqual(countAboveView(all, SURVEYS), SURVEYORS, 'use observeCluster');
  });

  it('lets no workflow match hosts to members by itself', () => {
    assert.deepEqual(countAboveView(all, MATCHES), MATCHERS, 'use engine/cluster/identify.ts');
  });

  it('recognises the usual ways to survey and to match', () => {
    assert.match('await Promise.all(servers.map((server) => access.ask(server, ASK_MS)));', SURVEYS);
    assert.match('(await server.product.loadJoinRules()).identity(installedServer(server))', SURVEYS);
    assert.match('return member.id === id || member.name === name;', MATCHES);
    assert.match('members.find(({ addresses }) => addresses.includes(host.identity.address))', MATCHES);
    assert.match('members.find(({ id }) => id === host.state?.memberId)', MATCHES);
  });

  it('lets no workflow stop or start a server, or change the members, past the gate', () => {
    const counts = all
      .filter(({ file }) => CHANGES_CLUSTERS.test(file))
      .map(({ file, text }) => [file, text.split('\n').filter((line) => PASSES_BY_GATE.test(line)).length] as const);
    assert.deepEqual(Object.fromEntries(counts.filter(([, count]) => count > 0)), BESIDE_GATE);
    const swapping = all.filter(({ file, text }) => CHANGES_CLUSTERS.test(file) && SWAPS_DATA.test(text));
    assert.deepEqual(
      swapping.filter(({ text }) => !/gate\.overwrite\(/.test(text)).map(({ file }) => file),
      [],
    );
  });

  it('lets no command begin a change, or use its gate', () => {
    const wrong = all.filter(({ file, text }) => /^(?:cli|commands)\//.test(file) && STEERS.test(text));
    assert.deepEqual(
      wrong.map(({ file }) => file),
      [],
      'call a workflow',
    );
  });

  it('recognises the usual ways to steer a change', () => {
    for (const line of [
      'const change = await Change.begin(request);',
      'return whileLocked(opened, list, request, work);',
      "import type { Gate } from '../../engine/operations/change/gate.ts';",
      'await options.gate.stop(stop);',
      'await runUpgrade(cluster, plan, run);',
    ])
      assert.match(line, STEERS);
    assert.doesNotMatch('const others = await findChanges(opened, list);', STEERS);
  });

  it('recognises the usual ways past the gate', () => {
    for (const line of [
      'await leaving?.service.stop();',
      'await settleAll(changed.map(({ service: own }) => own.kill()));',
      'await this.control.service(id).start();',
      'await service.startAnew?.();',
      'return cluster.changeMembership(change, options);',
    ])
      assert.match(line, PASSES_BY_GATE);
    assert.doesNotMatch('await options.gate.start(name, service);', PASSES_BY_GATE);
  });

  it('makes good verdicts in one place', () => {
    const makers = all.filter(({ text }) => /\bas (?:Loss|Health)\b/.test(text)).map(({ file }) => file);
    assert.deepEqual(makers, ['engine/cluster/verdicts.ts']);
  });

  it('keeps the core free of the world', () => {
    const wrong = all
      .filter(({ file }) => file.startsWith('engine/raft/core/') || file === 'engine/model/raft.ts')
      .flatMap(({ file, text }) =>
        importsOf(text)
          .filter((text) => !text.startsWith('.'))
          .map((text) => `${file} -> ${text}`),
      );
    assert.deepEqual(wrong, []);
  });

  it('keeps the engine free of the framework and of the terminal', () => {
    const forbidden = /^(@oclif\/|inquirer|cli-table3|string-width|node:readline|node:tty)/;
    const wrong = all
      .filter(({ file }) => file.startsWith('engine/'))
      .flatMap(({ file, text }) =>
        importsOf(text)
          .filter((text) => forbidden.test(text))
          .map((text) => `${file} -> ${text}`),
      );
    assert.deepEqual(wrong, []);
  });

  it('loads slow packages only where they are used', () => {
    const slow = /^\s*import\s(?!type)[^'"]*from\s+['"](zod|inquirer|js-yaml)['"]/m;
    const wrong = all
      .filter(({ file, text }) => (file.startsWith('cli/') || file.startsWith('commands/')) && slow.test(text))
      .map(({ file }) => file);
    assert.deepEqual(wrong, []);
  });

  it('has one reader of its own YAML files, and one answer to whether a process has ended', () => {
    const matching = (pattern: RegExp) => all.flatMap(({ file, text }) => (pattern.test(text) ? [file] : [])).sort();
    assert.deepEqual(matching(/(?<!\{ dump \} (?:from |= await import\())'js-yaml'/), [
      // These read or edit the settings of servers, by the rules of those servers.
      'engine/formats/yaml-edit.ts',
      'engine/sites/services/pod-manifest.ts',
      'engine/sites/settings/documents.ts',
      'engine/system/read-yaml.ts',
      'engine/system/yaml-lines.ts',
    ]);
    assert.deepEqual(matching(/\bkill\([^,()]+, 0\)|\.startTicksOf\((?!(?:process\.)?pid\) \?\? 0)/), [
      'engine/system/process-end.ts',
      'engine/system/this-host.ts',
    ]);
  });

  it('does not load the texts of the refusal rules', () => {
    const loads = /^import (?!type\b)[^'"]*from '([^']+)'|import\('([^']+)'\)/gm;
    const wrong = all
      .filter(({ file }) => file !== CATALOGUE)
      .flatMap(({ file, text }) =>
        [...text.matchAll(loads)]
          .map((match) => path.join(path.dirname(file), match[1] ?? match[2] ?? ''))
          .filter((to) => to.startsWith('engine/rules/') && to !== 'engine/rules/overrides.ts')
          .map((to) => `${file} -> ${to}`),
      );
    assert.deepEqual(wrong, []);
  });

  it('writes nothing where it only looks', () => {
    const writes =
      /\bfs\.(?:write|append|mkdir|rm|unlink|rename|copyFile|cp|truncate|chmod|utimes|symlink|link|createWriteStream)\w*\(/;
    const wrong = all
      .filter(
        ({ file, text }) =>
          /^engine\/(products\/\w+\/(disk|snapshot)|formats\/bbolt(?!\/write)|model|raft\/core)\b/.test(file) &&
          writes.test(text),
      )
      .map(({ file }) => file);
    assert.deepEqual(wrong, []);
  });

  it('decides by typed facts, and not by the wording of its own messages', () => {
    const found = all
      .map(({ file, text }) => [file, countWordingReads(text)] as const)
      .filter(([, count]) => count > 0);
    assert.deepEqual(Object.fromEntries(found), WORDING_READERS, 'return the fact in a field beside the sentence');
  });

  it('recognises the usual ways to read the wording of a message', () => {
    const lines = [
      "if (check.detail.startsWith('not known')) count++;",
      "const reason = error.message.replace(/^[a-z-]+: /, '');",
      'const reason = error.message.slice(error.rule.length + 2);',
      'return /^[a-z]/.test(fix);',
      "return problem === 'no such file';",
    ];
    assert.deepEqual(lines.map(countWordingReads), [1, 1, 1, 1, 1]);
    assert.equal(countWordingReads('const shown = error.message.slice(0, 120);'), 0);
  });

  it('asks the registry for facts, and does not compare the names of products', () => {
    const found = all
      .filter(({ file }) => isShared(file))
      .map(({ file, text }) => [file, countNameComparisons(text)] as const)
      .filter(([, count]) => count > 0);
    assert.deepEqual(Object.fromEntries(found), NAME_COMPARISONS, 'add a field to Store or Product');
  });

  it('recognises the usual ways to compare the name of a product', () => {
    const lines = [
      "if (kind !== 'etcd') return null;",
      "case 'raft-wal':",
      "return ['consul', 'nomad'].includes(kind);",
      "if (target.startsWith('etcd-')) return;",
    ];
    assert.deepEqual(lines.map(countNameComparisons), [1, 1, 1, 1]);
  });

  it('keeps the files of a product in its folder', () => {
    const named = /etcd|consul|nomad|vault|rqlite|hashicorp/;
    const outside = all.filter(({ file }) => named.test(file) && !PRODUCT_FOLDER.test(file));
    const etcdElsewhere = all.filter(({ file }) => file.includes('etcd') && !file.startsWith('engine/products/etcd/'));
    assert.deepEqual(
      [...outside, ...etcdElsewhere].map(({ file }) => file),
      [],
    );
  });

  it(`has no file past ${MAX_LINES} lines`, () => {
    const written = all.filter(({ file }) => !file.includes('/generated/'));
    const long = written
      .map(({ file, text }) => ({ file, lines: text.split('\n').length - 1 }))
      .filter(({ lines }) => lines > MAX_LINES);
    assert.deepEqual(long, []);
  });

  it('has default exports in commands only, and one in each', () => {
    const wrong = all
      .filter(({ file, text }) => /^export default /m.test(text) !== file.startsWith('commands/'))
      .map(({ file }) => file);
    assert.deepEqual(wrong, []);
  });
});
