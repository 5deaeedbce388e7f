import { Args, Flags, type Interfaces } from '@oclif/core';
import { namesHosts } from '../../cli/cluster/live-flags.ts';
import { showWarning } from '../../cli/frame/output-options.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { changeFlags } from '../../cli/frame/change-command.ts';
import { DrillSession, historyFlag } from '../../cli/practice/drill-session.ts';
import { flagsIn, givenFlags, textFlag, withJoinedLists } from '../../cli/flags/common.ts';
import { liveFlags } from '../../cli/cluster/live-command.ts';
import { clientEnvironment } from '../../cli/cluster/client-environment.ts';
import { encryptionFlags, keysFrom, parseKeySource } from '../../cli/flags/encryption.ts';
import { type OpenedHosts, openHosts, openSpares } from '../../cli/flags/hosts.ts';
import { hiddenCommand, joinFlags, joinOptions } from '../../cli/flags/join.ts';
import { escapeControl } from '../../cli/frame/escape.ts';
import { writeError } from '../../cli/frame/output.ts';
import type { HostDrillRequest, InterruptedDrill } from '../../cli/practice/host-drill.ts';
import { toolProgram } from '../../cli/practice/lab-frame.ts';
import { PREFERRED_KIND } from '../../engine/products/index.ts';
import type { HostDrillPlan } from '../../engine/workflows/drill/staging/drill-plan.ts';
import { ENGINES } from '../../engine/workflows/drill/engines.ts';
import { UsageError } from '../../engine/errors.ts';
import { command, helpCommand } from '../../engine/model/command.ts';
import { RESTORE_DRILL } from '../../engine/model/drill-names.ts';
import type { DrillRecord } from '../../engine/model/drill-record.ts';
import type { RestorePlan } from '../../engine/model/restore-plan.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { restoreDrillFlags } from '../../cli/flags/restore-drill.ts';

const { text } = flagsIn('HOOKS');
const hookFlags = {
  'hook-stop': text(
    '<command>',
    'With --endpoint: command on this machine that stops the member $RAFT_INSPECTOR_MEMBER',
    'With --host, use --service-stop instead, which runs on the host',
  ),
  'hook-start': text('<command>', 'Command that starts it again'),
};

const onHostFlags = { ...joinFlags, ...encryptionFlags };

type DrillFlags = Interfaces.InferredFlags<typeof DrillRun.flags>;
type DrillAnswer = DrillRecord | HostDrillPlan | InterruptedDrill | RestorePlan;

export default class DrillRun extends BaseCommand<DrillAnswer> {
  static override summary = 'Restore your backup, or break a cluster and recover it';
  static override description = `The drill restore takes your own backup from --repo or --snapshot, and restores it with
recover run onto spare hosts, a scratch StatefulSet or containers. It cuts the copy off from the network first, runs
your checks against it, measures the RTO and the RPO, and deletes the copy again. Targets that hold data or belong to a
cluster are refused. It only previews until you add --execute and confirm. After a kill, the same command cleans up
first. A profile supplies its spares as the targets, and never its own hosts. Without targets, the drill runs at once on
one isolated server on this machine.

Every other drill puts a cluster under load, causes a failure, and recovers from it. It then reports whether
acknowledged writes were lost or duplicated, how long the recovery and the election took, and whether every check passed.

If you name no cluster, the drill starts at once, on temporary servers on this machine. --engine or the drill file
chooses their product. The programs come from ETCD_BINARY, CONSUL_BINARY, NOMAD_BINARY, VAULT_BINARY or PATH.

With --host, --statefulset or a profile that names hosts, the drill runs on your own staging cluster. It only previews
until you add --execute and confirm. If it cannot detect the services, give --service-stop and --service-start.
quorum-loss-3 kills the majority, sets its data aside, and rebuilds the cluster as recover run does. If that fails, the
original members are put back.

With --endpoint, there is no preview and no --execute. As soon as you have confirmed with the cluster id, the drill
stops and starts your members with --hook-stop and --hook-start.

On your own cluster, a drill writes only to its own keys. A drill that only stops members writes nothing to Nomad or
Vault. Ctrl-C stops the processes that the drill started and restarts your members.

Exits 0 if the drill passed, 3 if a check failed, 8 if one of your members is still down or a restored copy is left,
10 if an objective such as the RTO was missed, and 11 if the drill could not run.`;
  static override examples = [
    'restore --repo s3://backups/vault --host spare-1,spare-2,spare-3 --check ./works.sh -o 2027-q1',
    'restore --profile prod # Take the repository, the spares, the checks and the objectives from a profile',
    'quorum-loss-3 --host stage-1,stage-2,stage-3 # Preview a drill on your staging cluster',
    'quorum-loss-3 --engine etcd -o results # Run it now, on temporary servers on this machine',
    'drills/quorum-loss.yaml --seed 4711 -o results',
    'failover --endpoint stage-1:2379 --hook-stop ./stop.sh --hook-start ./start.sh # This has no preview',
  ];
  static override commonFlags = ['repo', 'host', 'execute', 'engine', 'output'];
  static override controlsServices = true;
  static override args = {
    scenario: Args.string({
      description: 'Name of a drill (drill init lists them), or a drill file. Default on your own cluster: failover',
    }),
  };
  static override flags = {
    output: Flags.string({
      char: 'o',
      aliases: ['out'],
      helpValue: '<dir>',
      summary: 'Directory for the record and the report (HTML, Markdown, JUnit)',
    }),
    history: historyFlag('Directory of past runs, to which this run is added'),
    seed: textFlag('<word>', 'Random seed, which chooses the members to break, or the point to restore'),
    engine: Flags.option({
      options: ENGINES,
      summary: 'Product of the temporary servers (default: native)',
      description: 'For your own cluster, leave it out: the product is detected, or given with --cluster-kind',
    })(),
    ...restoreDrillFlags,
    ...hookFlags,
    ...liveFlags,
    ...onHostFlags,
    execute: Flags.boolean({
      summary: 'With hosts: run the drill instead of previewing it. Without hosts, there is no preview',
    }),
    confirm: changeFlags.confirm,
  };
  private readonly session = new DrillSession();

  protected async execute(): Promise<Answer<DrillAnswer>> {
    const { args, flags } = await this.parse(DrillRun);
    if (args.scenario === RESTORE_DRILL || (flags.repo ?? flags.snapshot) !== undefined)
      return this.restore(args.scenario ?? RESTORE_DRILL, flags);
    const [misplaced] = Object.keys(givenFlags(restoreDrillFlags, flags));
    if (misplaced !== undefined)
      throw new UsageError(
        `--${misplaced} is for the drill restore`,
        'Leave it out. Other drills take their checks and objectives from a drill file',
      );
    const clusterFlags = givenFlags({ ...hookFlags, ...liveFlags, confirm: changeFlags.confirm }, flags);
    const isStaging = Object.keys(clusterFlags).length > 0;
    if (Object.keys(clusterFlags).join() === 'cluster-kind') throw productWithoutCluster(args.scenario, flags);
    if (args.scenario === undefined && !isStaging)
      throw new UsageError('no scenario given', 'See its help', { next: [helpCommand('drill run')] });
    if (isStaging && flags.engine !== undefined)
      throw new UsageError(
        `--engine starts a practice cluster, and --${Object.keys(clusterFlags)[0]} is for a cluster of your own`,
        'Leave out one of them. The product of your own cluster is detected, or named with --cluster-kind',
      );
    const opened = await hostsOf(flags);
    const scenario = args.scenario ?? 'failover';
    const { quiet: isQuiet, timeout: timeoutMs } = this.globals;
    const overrides = [...this.checkOverrides(OVERRIDES['drill run'])];
    const request = { scenario, flags, isStaging, overrides, tool: this.config, isQuiet, timeoutMs };
    const given = { ...withJoinedLists(flags), execute: false, confirm: undefined };
    const unseal = { 'unseal-command': hiddenCommand(flags['unseal-command']) };
    const shown = command('drill run', [args.scenario], { ...givenFlags(DrillRun.flags, given), ...unseal });
    const again = command('drill run', [args.scenario], {
      ...givenFlags(DrillRun.flags, { ...given, output: undefined, execute: flags.execute }),
      ...unseal,
      override: overrides,
    });
    if (opened === null) return this.session.run({ ...request, again, hosts: null });
    try {
      const { lab: _lab, 'unseal-command': _unseal, ...known } = { ...liveFlags, ...onHostFlags };
      const hosts = {
        options: this.hostOptions(opened, flags),
        history: flags.history,
        confirm: flags.confirm,
        command: shown,
        recoverCommand: command('recover run', [], { ...givenFlags(known, given), ...unseal }),
        isQuiet,
      };
      if (flags.execute) return await this.session.run({ ...request, again, hosts });
      const { openDrill } = await import('../../engine/workflows/drill/source.ts');
      const { previewHostDrill } = await import('../../cli/practice/host-drill.ts');
      return await previewHostDrill(openDrill(scenario, flags.seed, true), hosts);
    } finally {
      await opened.close();
    }
  }

  private async restore(scenario: string, flags: DrillFlags): Promise<Answer<DrillAnswer>> {
    const overrides = [...this.checkOverrides(OVERRIDES['drill run'])];
    const { endpoint, lab } = liveFlags;
    const [misplaced] = Object.keys(givenFlags({ ...hookFlags, endpoint, lab, engine: DrillRun.flags.engine }, flags));
    if (misplaced !== undefined)
      throw new UsageError(
        `the drill restore does not take --${misplaced}`,
        'Name spares with --host, --statefulset or --container, or name none to use a server on this machine',
      );
    const { answerRestoreDrill } = await import('../../cli/practice/restore-drill.ts');
    const targets = await openSpares(flags);
    // Production has pods of the same names, so the next command must not depend on the current context.
    const { statefulset, context } = targets?.names ?? {};
    const pinned = flags.statefulset === undefined ? flags : { ...flags, statefulset, context };
    const shown = command('drill run', [scenario], {
      ...givenFlags(DrillRun.flags, { ...withJoinedLists(pinned), execute: false, confirm: undefined }),
      'unseal-command': hiddenCommand(flags['unseal-command']),
      'encryption-key-command': hiddenCommand(flags['encryption-key-command']),
      override: overrides,
    });
    const { session, progress, config: tool } = this;
    const { quiet: isQuiet, timeout: timeoutMs } = this.globals;
    const screen = { isQuiet, progress, clearProgress: () => this.clearProgress() };
    try {
      return await answerRestoreDrill({
        scenario,
        flags,
        targets,
        shown,
        session,
        tool,
        overrides,
        timeoutMs,
        ...screen,
      });
    } finally {
      await targets?.close();
    }
  }

  private hostOptions({ hosts, names, hints, access }: OpenedHosts, flags: DrillFlags): HostDrillRequest['options'] {
    const { root, version } = this.config;
    const { user } = clientEnvironment(PREFERRED_KIND, process.env);
    const rehearsal = { program: toolProgram(root), binary: undefined, encryption: parseKeySource(flags), user };
    let last = '';
    // A wait is mentioned once, such as that for the operator to unseal a server.
    const onWait = (text: string): void => {
      const kind = text.replaceAll(/\d+/g, '');
      if (kind !== last && !this.globals.quiet) writeError(`${' '.repeat(13)}${escapeControl(text)}\n`);
      last = kind;
    };
    return {
      hosts,
      names,
      hints,
      access,
      tool: version,
      rehearsal,
      onWait,
      onWarning: showWarning,
      ...joinOptions(flags),
      ...keysFrom(flags),
    };
  }

  protected override answerTimeout(): void {
    if (!this.session.handlesTimeout) super.answerTimeout();
  }

  protected override answerInterrupts(): () => void {
    return this.session.handleInterrupts();
  }
}

/** It is not taken for --engine, because a drill on temporary servers would pass without touching the cluster that was meant. */
function productWithoutCluster(scenario: string | undefined, flags: DrillFlags): UsageError {
  const { output, history, seed } = DrillRun.flags;
  const kept = givenFlags({ output, history, seed }, flags);
  return new UsageError(
    '--product and --cluster-kind describe a cluster of your own, and none is named',
    'Name it with --host, --statefulset or --container. For temporary servers on this machine, use --engine',
    { next: [command('drill run', [scenario ?? 'failover'], { ...kept, engine: flags['cluster-kind'] })] },
  );
}

/**
 * The hosts of the drill, or null if it does not run on hosts. A profile in the environment is not enough, so that a
 * drill never breaks a cluster that the command does not name.
 */
async function hostsOf(flags: DrillFlags): Promise<OpenedHosts | null> {
  const [hook] = Object.keys(givenFlags(hookFlags, flags));
  if (namesHosts(flags) && hook !== undefined)
    throw new UsageError(
      `with --host, the drill stops and starts the services itself: leave out --${hook}`,
      'If it does not detect them, give their commands with --service-stop and --service-start',
    );
  const mayHaveHosts = flags.profile !== undefined && hook === undefined && flags.endpoint === undefined;
  const opened = namesHosts(flags) || mayHaveHosts ? await openHosts(flags) : null;
  const [needless] = Object.keys(givenFlags({ execute: changeFlags.execute, ...onHostFlags }, flags));
  if (opened === null && needless !== undefined)
    throw new UsageError(
      `--${needless} is for a drill on hosts, and none is named`,
      'Leave it out, or name them with --host or --profile',
    );
  return opened;
}
