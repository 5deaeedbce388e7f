// The cut on machines that ssh reaches: firewall rules for the server's user, or else for the whole host, which
// systemd loads again before the server.
import { randomBytes } from 'node:crypto';
import os from 'node:os';
import { InspectorError, UnreachableError } from '../../errors.ts';
import { mergeForecasts } from '../../model/forecast.ts';
import { isRecord } from '../../model/is-record.ts';
import { showList } from '../../model/measure-words.ts';
import { orElse } from '../../system/or-else.ts';
import { settleAll } from '../../system/parallel.ts';
import { joinAddress } from '../../system/route.ts';
import { shellScript } from '../../system/shell-script.ts';
import { type Host, HostError, type Reach } from '../host.ts';
import { loadScript } from '../kept-rules/kept-rules.ts';
import type { HostServer } from '../servers/find-server.ts';
import { runTask } from '../task.ts';
import { tryConnection } from '../try-connection.ts';
import type { Cut, CutProof, CutRequest, CutServers, CutState } from './cut.ts';
import { parseProbeCount, PROBE_PORT, renderHostRules, renderServerRules } from './firewall.ts';
import { type HostCutPlan, planHostCuts } from './host-plan.ts';
import { spellAddress, surveyForCut } from './host-survey.ts';
import { type Account, readNeighbours, runsAs } from './neighbours.ts';
import { planNewLogin } from './new-login.ts';

const PROBE_MS = 2000;
const RUN_AS =
  'user=$1 group=$2 text=$3; shift 3; cd /; exec setpriv --reuid "$user" --regid "$group" --clear-groups sh -c "$text" sh "$@"';

/** What the probe needs to know of the plan. It is stored with the rules, because names may resolve differently later. */
type Summary = Pick<HostCutPlan, 'probeAddress' | 'exceptions' | 'gap'> & {
  /** Null if the whole host is cut off. */
  readonly account: Account | null;
};

const script = (name: string): string => shellScript(`sites/cut/shell/${name}.sh`);

async function plan(servers: CutServers, request: CutRequest): Promise<HostCutPlan[]> {
  const surveys = await settleAll(servers.map((server) => surveyForCut(server, request)));
  const ofThisMachine = Object.values(orElse(() => os.networkInterfaces(), {}))
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
    .flatMap(({ address }) => spellAddress(address));
  return planHostCuts(surveys, request, ofThisMachine);
}

function render({ survey: { program }, ofServer, passages }: HostCutPlan): string {
  if (program === null) return '';
  return ofServer === null ? renderHostRules(program, passages) : renderServerRules(program, passages, ofServer);
}

async function imposeOn(host: Host, hostPlan: HostCutPlan, record: string, request: CutRequest): Promise<void> {
  const { survey, probeAddress, exceptions, gap } = hostPlan;
  const { account } = survey.neighbours;
  const summary: Summary = { probeAddress, exceptions, gap, account: typeof account === 'string' ? null : account };
  const rules = render(hostPlan);
  const bytes = Buffer.from(record);
  const trial = randomBytes(6).toString('hex');
  const login = await planNewLogin(host, trial, request);
  const args = [String(bytes.length), JSON.stringify(summary), rules, trial, String(login.seconds), script('watch')];
  try {
    await runTask(host, 'make the cut', script('try'), args, { input: [bytes], mayLeaveProcesses: true });
    if (rules === '') return;
    // Rules for the server's user cannot lock anybody out.
    if (summary.account === null) await login.prove();
  } catch (error) {
    if (!(error instanceof HostError) || rules === '') throw error;
    const isTakenBack = await host.run(script('take-back'), [trial], { timeoutMs: 5000 }).then(
      ({ code }) => code === 0,
      (failure: unknown) => (failure instanceof InspectorError ? false : Promise.reject(failure)),
    );
    const outcome = isTakenBack ? 'was taken back' : `takes itself back within ${login.seconds} s`;
    throw new UnreachableError(
      `a new login to ${host.name} failed under the cut, which ${outcome}: ${error.message}`,
      'If ssh or sudo needs another machine there, such as an LDAP server or the relay of a tunnel, name it with --allow-address',
      { cause: error },
    );
  }
  await runTask(host, 'make the cut last', script('keep'), [trial, survey.unit ?? '', loadScript()]);
}

async function readCount(host: Host): Promise<Summary & { count: number | null }> {
  const [first = '', ...rules] = (await runTask(host, 'read the cut', script('count'))).split('\n');
  const stored: unknown = orElse(() => JSON.parse(first) as unknown, null);
  const { probeAddress, exceptions, gap, account } = isRecord(stored) ? stored : {};
  const { name, uid, gid } = isRecord(account) ? account : {};
  return {
    account: isRecord(account) ? { name: String(name), uid: Number(uid), gid: Number(gid) } : null,
    probeAddress: typeof probeAddress === 'string' ? (spellAddress(probeAddress)[0] ?? null) : null,
    exceptions: Array.isArray(exceptions) ? exceptions.map(String) : [],
    gap: gap === null || typeof gap === 'string' ? gap : `the summary of the cut on ${host.name} is damaged`,
    count: parseProbeCount(rules),
  };
}

function tryAs(host: Host, account: Account | null, address: string): Promise<Reach | null> {
  if (account === null)
    return host.reach(address, PROBE_MS).catch((error: unknown) => {
      if (error instanceof HostError && error.fault === 'forwarding') return null;
      throw error;
    });
  const run: Host['run'] = (text, args = [], options) =>
    host.run(RUN_AS, [String(account.uid), String(account.gid), text, ...args], { ...options, asLoginUser: false });
  return tryConnection({ run }, address, PROBE_MS);
}

async function findOtherUser(
  server: HostServer,
  account: Account | null,
  pids: readonly number[],
): Promise<string | null> {
  if (account === null || runsAs(await readNeighbours(server), account, pids)) return null;
  return `the server on ${server.host.name} does not run as ${account.name}, to whom the cut applies`;
}

/** A refusal alone could come from the other end, so the rule's own counter has to rise. */
async function probeFrom(server: HostServer) {
  const { host } = server;
  const { probeAddress, exceptions, gap, count, account } = await readCount(host);
  const address = probeAddress === null ? '' : joinAddress(probeAddress, PROBE_PORT);
  const findDoubt = async (): Promise<string | null> => {
    if (count === null || address === '') return gap ?? `the rules on ${host.name} are not in force`;
    // Making the cut has reloaded systemd, which may have brought a changed unit into force.
    const [reach, escape] = await Promise.all([tryAs(host, account, address), findOtherUser(server, account, [])]);
    if (escape !== null) return escape;
    if (reach === null) return `no program on ${host.name} can try a connection`;
    if (reach === 'open') return `${host.name} has reached ${address} despite the cut`;
    const isCounted = ((await readCount(host)).count ?? 0) > count;
    return isCounted ? gap : `the connection from ${host.name} to ${address} failed, but not at the cut`;
  };
  return { doubt: await findDoubt(), address, exceptions, account };
}

/** Says to whom the rules apply. */
function describeScope(plans: readonly HostCutPlan[]): string {
  const whole = plans.filter(({ ofServer }) => ofServer === null).map(({ survey }) => survey.host);
  if (whole.length === plans.length) return 'for the whole of each host';
  return `for the server's user on each host${whole.length === 0 ? '' : `, and for the whole of ${showList(whole)}`}`;
}

async function readState(host: Host): Promise<CutState> {
  const output = await runTask(host, 'look for the cut of a restore drill', script('read'));
  const [, record = null] = /^\w+\nrecord\n(.*)$/s.exec(output) ?? [];
  return { host: host.name, record, stands: output.startsWith('stands\n'), hasRemains: output !== '' };
}

export const HOST_CUT: Cut = {
  async forecast(servers, request) {
    const plans = await plan(servers, request);
    const programs = [...new Set(plans.flatMap(({ survey }) => survey.program ?? []))];
    const titles = programs.map((program) => (program === 'nft' ? 'nftables' : program));
    return {
      ...mergeForecasts(plans),
      means: `${titles.length === 0 ? 'firewall' : titles.join(' or ')} rules ${describeScope(plans)}`,
      open: request.allowed.filter((each) => plans.some(({ open }) => open.includes(each))),
      gap: plans.find(({ gap }) => gap !== null)?.gap ?? null,
    };
  },

  async impose(servers, request, record) {
    const plans = await plan(servers, request);
    const [obstacle] = plans.flatMap(({ obstacles }) => obstacles);
    if (obstacle !== undefined) throw obstacle;
    await settleAll(servers.flatMap(({ host }, at) => (plans[at] ? [imposeOn(host, plans[at], record, request)] : [])));
  },

  async probe(servers): Promise<CutProof> {
    const probes = await settleAll(servers.map(probeFrom));
    const doubts = probes.flatMap(({ doubt }) => doubt ?? []);
    const addresses = showList([...new Set(probes.map(({ address }) => address))]);
    const who = probes.some(({ account }) => account !== null) ? "the server's user on each host" : 'each host';
    return {
      isProven: doubts.length === 0,
      detail: doubts[0] ?? `${who} tried to connect to ${addresses}, and the cut counted and rejected that attempt`,
      exceptions: [...new Set(probes.flatMap(({ exceptions }) => exceptions))],
    };
  },

  async findEscape(servers) {
    const escapes = await settleAll(
      servers.map(async (server) => {
        const [{ account }, pids = []] = await Promise.all([readCount(server.host), server.findPids?.()]);
        return findOtherUser(server, account, pids);
      }),
    );
    return escapes.find((escape) => escape !== null) ?? null;
  },

  read: (servers) => settleAll(servers.map(({ host }) => readState(host))),

  async endProcesses(servers) {
    const inUnits = servers.filter(({ service }) => service.kind === 'systemd');
    await settleAll(
      inUnits.map(({ host, service }) =>
        runTask(host, 'end what the copy has started', script('end-processes'), [service.title]),
      ),
    );
  },

  async lift(servers) {
    await settleAll(servers.map(({ host }) => runTask(host, 'remove the cut', script('lift'))));
  },
};
