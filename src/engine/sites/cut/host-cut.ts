// The cut on machines that ssh reaches: firewall rules for the whole host, which systemd loads again before the server.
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
import { checkHost, type Host, HostError } from '../host.ts';
import { loadScript } from '../kept-rules/kept-rules.ts';
import { runTask } from '../task.ts';
import { openHost } from '../transports.ts';
import type { Cut, CutProof, CutRequest, CutServers, CutState } from './cut.ts';
import { parseProbeCount, PROBE_PORT, renderRules } from './firewall.ts';
import { type HostCutPlan, planHostCuts } from './host-plan.ts';
import { spellAddress, surveyForCut } from './host-survey.ts';

/** New rules take themselves back after this time, unless a new login has shown that they lock nobody out. */
const TRIAL_SECONDS = 30;
const LOGIN_MS = 20_000;
const PROBE_MS = 2000;

/** What the probe needs to know of the plan. It is stored with the rules, because names may resolve differently later. */
type Summary = Pick<HostCutPlan, 'probeAddress' | 'exceptions' | 'gap'>;

const script = (name: string): string => shellScript(`sites/cut/shell/${name}.sh`);

async function plan(servers: CutServers, request: CutRequest): Promise<HostCutPlan[]> {
  const surveys = await settleAll(servers.map((server) => surveyForCut(server, request)));
  const ofThisMachine = Object.values(orElse(() => os.networkInterfaces(), {}))
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
    .flatMap(({ address }) => spellAddress(address));
  return planHostCuts(surveys, request, ofThisMachine);
}

/** The open connection proves nothing: a login may need a directory service, and so may sudo. */
async function logInAgain({ target }: Host): Promise<void> {
  const fresh = openHost(target);
  const timer = setTimeout(() => void fresh.close(), LOGIN_MS);
  try {
    await checkHost(fresh);
  } finally {
    clearTimeout(timer);
    await fresh.close();
  }
}

async function imposeOn(host: Host, hostPlan: HostCutPlan, record: string): Promise<void> {
  const { survey, passages, probeAddress, exceptions, gap } = hostPlan;
  const summary: Summary = { probeAddress, exceptions, gap };
  const rules = survey.program === null ? '' : renderRules(survey.program, passages);
  const bytes = Buffer.from(record);
  const trial = randomBytes(6).toString('hex');
  const args = [String(bytes.length), JSON.stringify(summary), rules, trial, String(TRIAL_SECONDS), script('watch')];
  try {
    await runTask(host, 'make the cut', script('try'), args, { input: [bytes], mayLeaveProcesses: true });
    if (rules === '') return;
    await logInAgain(host);
  } catch (error) {
    if (!(error instanceof HostError) || rules === '') throw error;
    const isTakenBack = await host.run(script('take-back'), [trial], { timeoutMs: 5000 }).then(
      ({ code }) => code === 0,
      (failure: unknown) => (failure instanceof InspectorError ? false : Promise.reject(failure)),
    );
    const outcome = isTakenBack ? 'was taken back' : `takes itself back within ${TRIAL_SECONDS} s`;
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
  const { probeAddress, exceptions, gap } = isRecord(stored) ? stored : {};
  return {
    probeAddress: typeof probeAddress === 'string' ? (spellAddress(probeAddress)[0] ?? null) : null,
    exceptions: Array.isArray(exceptions) ? exceptions.map(String) : [],
    gap: gap === null || typeof gap === 'string' ? gap : `the summary of the cut on ${host.name} is damaged`,
    count: parseProbeCount(rules),
  };
}

/** A refusal alone could come from the other end, so the rule's own counter has to rise. */
async function probeFrom(
  host: Host,
): Promise<{ doubt: string | null; address: string; exceptions: readonly string[] }> {
  const { probeAddress, exceptions, gap, count } = await readCount(host);
  if (count === null || probeAddress === null)
    return { doubt: gap ?? `the rules on ${host.name} are not in force`, address: '', exceptions };
  const address = joinAddress(probeAddress, PROBE_PORT);
  const reach = await host.reach(address, PROBE_MS).catch((error: unknown) => {
    if (error instanceof HostError && error.fault === 'forwarding') return null;
    throw error;
  });
  if (reach === null) return { doubt: `no program on ${host.name} can try a connection`, address, exceptions };
  if (reach === 'open') return { doubt: `${host.name} has reached ${address} despite the cut`, address, exceptions };
  const isCounted = ((await readCount(host)).count ?? 0) > count;
  const doubt = isCounted ? gap : `the connection from ${host.name} to ${address} failed, but not at the cut`;
  return { doubt, address, exceptions };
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
      means: `${titles.length === 0 ? 'firewall' : titles.join(' or ')} rules on each host`,
      gap: plans.find(({ gap }) => gap !== null)?.gap ?? null,
    };
  },

  async impose(servers, request, record) {
    const plans = await plan(servers, request);
    const [obstacle] = plans.flatMap(({ obstacles }) => obstacles);
    if (obstacle !== undefined) throw obstacle;
    await settleAll(servers.flatMap(({ host }, at) => (plans[at] ? [imposeOn(host, plans[at], record)] : [])));
  },

  async probe(servers): Promise<CutProof> {
    const probes = await settleAll(servers.map(({ host }) => probeFrom(host)));
    const doubts = probes.flatMap(({ doubt }) => doubt ?? []);
    const addresses = showList([...new Set(probes.map(({ address }) => address))]);
    return {
      isProven: doubts.length === 0,
      detail: doubts[0] ?? `each host tried to connect to ${addresses}, and the cut counted and rejected that attempt`,
      exceptions: [...new Set(probes.flatMap(({ exceptions }) => exceptions))],
    };
  },

  read: (servers) => settleAll(servers.map(({ host }) => readState(host))),

  async lift(servers) {
    await settleAll(servers.map(({ host }) => runTask(host, 'remove the cut', script('lift'))));
  },
};
