import { calledIn, type RecoveryPlan, shortPlanId } from './plan.ts';
import { shellQuote } from './shell-quote.ts';

/** Something that the operator does by hand, and the shell command for it where there is one. */
export interface ManualStep {
  text: string;
  command?: string;
}

/** What has to be known of a product to take a former member out of service and let its host join again. */
interface HostAdvice {
  /** Completes "Keep it from starting: ...". */
  readonly stop: string;
  /** Where packages put the data directory. */
  readonly usualDirectory: string | null;
  /** The member's part of that directory; null: all of it. Certificates and jobs beside it stay in place. */
  readonly parts: readonly string[] | null;
  /** What to say where the log can have a directory of its own. */
  readonly separateLog?: string;
  /** What has to change before it starts without data, and why. */
  readonly join: string;
}

const ANY_PRODUCT: HostAdvice = {
  stop: 'stop and disable its unit, or whatever else starts it',
  usualDirectory: null,
  parts: null,
  join: 'turn off its bootstrap setting. With it, a server without data founds a new, empty cluster',
};

const GOSSIP_JOIN =
  'remove bootstrap and bootstrap_expect from its configuration, and point retry_join at the running cluster. ' +
  'With those two settings, servers without data found a new, empty cluster';

const ADVICE: Readonly<Record<string, HostAdvice>> = {
  etcd: {
    stop: 'move its static pod manifest out of /etc/kubernetes/manifests, or stop and disable its unit',
    usualDirectory: '/var/lib/etcd',
    parts: ['member'],
    separateLog: 'If it has a separate --wal-dir, set that aside too, or etcd starts on it as the old member:',
    join:
      'add it with "member add", and give it the --initial-cluster and --initial-cluster-state=existing that this ' +
      'prints. With its old settings, a member without data founds a new, empty cluster',
  },
  consul: { ...ANY_PRODUCT, usualDirectory: '/opt/consul', parts: ['raft', 'serf', 'node-id'], join: GOSSIP_JOIN },
  nomad: { ...ANY_PRODUCT, usualDirectory: '/opt/nomad/data', parts: ['server'], join: GOSSIP_JOIN },
  vault: {
    ...ANY_PRODUCT,
    usualDirectory: '/opt/vault/data',
    parts: ['raft', 'vault.db'],
    join:
      'point retry_join at the running cluster, and make sure that nothing runs "vault operator init" there, ' +
      'which founds a new, empty cluster',
  },
  native: {
    ...ANY_PRODUCT,
    join:
      'give it a new id and "join: true" in place of initialMembers, and add it with "member add". ' +
      'With initialMembers, members without data found a new, empty cluster',
  },
};

function adviceFor(product: string | null): HostAdvice {
  return product !== null && Object.hasOwn(ADVICE, product) ? (ADVICE[product] ?? ANY_PRODUCT) : ANY_PRODUCT;
}

/** One sentence for a plan or a finding: the supervisor comes first, and the data is kept. */
export function retireWords(product: string | null, name: string): string {
  return `Keep ${name} from starting (${adviceFor(product).stop}), then set its data aside`;
}

/** What has to change before a server of this product is started without data. */
export function joinCaution(product: string | null): string {
  return `Before it starts again, ${adviceFor(product).join}`;
}

/**
 * A shell command that moves the contents of a data directory to `<directory>.<suffix>`, and fails if that exists.
 * @param directory Quoted for a shell.
 * @param parts The names to move; null: all.
 */
export function setAsideCommand(directory: string, suffix: string, parts: readonly string[] | null = null): string {
  // Inside of double quotes that end the word, so that the result reads as one path.
  const extended = (tail: string): string => directory.replace(/"?$/, (quote) => tail + quote);
  const aside = extended(`.${suffix}`);
  const move =
    parts === null
      ? `find ${extended('/')} -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t ${aside} {} +`
      : `mv ${parts.map((part) => extended(`/${part}`)).join(' ')} ${aside}`;
  return `mkdir -m 700 ${aside} && ${move}`;
}

/**
 * What to do on the host of each former member, in order. The data directory stays, with its owner and mode, so the
 * steps also work on a mount point.
 * @param suffix Ends the name of the directory that receives the data.
 * @param directory The likely data directory there; null: the usual one of the product.
 */
export function retireSteps(product: string | null, suffix: string, directory: string | null = null): ManualStep[] {
  const { stop, usualDirectory, parts, separateLog } = adviceFor(product);
  const guess = directory ?? usualDirectory;
  const logCommand = `WAL='<its WAL directory>'; ${setAsideCommand('"$WAL"', suffix)}`;
  return [
    { text: `Keep the server from starting: ${stop}.` },
    {
      text:
        'When it has stopped, set its data aside as root, and keep it until the cluster is healthy again. ' +
        (guess === null ? 'Fill in its data directory:' : 'The directory is a guess, so check it:'),
      command: `DIR=${shellQuote(guess ?? '<its data directory>')}; ${setAsideCommand('"$DIR"', suffix, parts)}`,
    },
    ...(separateLog === undefined ? [] : [{ text: separateLog, command: logCommand }]),
    { text: `${joinCaution(product)}.` },
  ];
}

/** The members that a plan leaves behind, and what to do on their hosts. */
export function oldMembersOf(plan: RecoveryPlan): { names: string[]; steps: ManualStep[] } {
  const { dataDir, fences, product, store, source } = plan;
  const names = fences.map(({ member }) => calledIn(plan)(member)).sort();
  if (names.length === 0) return { names, steps: [] };
  const own = plan.cluster.members.find(({ id }) => id === plan.outcome.memberId)?.name ?? source;
  const { parts } = adviceFor(product ?? store);
  // A directory that was put together for the recovery, such as one with data/ and wal/, exists only on this host.
  const isServersOwn = parts === null || plan.files.some(({ path }) => parts.includes(path.split('/')[0] ?? ''));
  // A path with the source's name in it is not the path of any other member.
  const shared = dataDir === null || dataDir.includes(own) || !isServersOwn ? null : dataDir;
  return { names, steps: retireSteps(product ?? store, `before-${shortPlanId(plan)}`, shared) };
}
