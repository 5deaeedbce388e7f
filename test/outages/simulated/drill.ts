// A stand-in for the scenarios of `drill run`, without their clients and reports. The preview, the repair of an earlier
// drill, the stage and `DrillHosts` are the shipped code.
import { openHosts } from '../../../src/cli/flags/hosts.ts';
import type { Answer } from '../../../src/cli/frame/base-command.ts';
import { onHosts, previewHostDrill } from '../../../src/cli/practice/host-drill.ts';
import { EXIT, InspectorError } from '../../../src/engine/errors.ts';
import { command } from '../../../src/engine/model/command.ts';
import { finding } from '../../../src/engine/model/finding.ts';
import { settleAll } from '../../../src/engine/system/parallel.ts';
import { type DrillSource, openDrill } from '../../../src/engine/workflows/drill/source.ts';
import { OwnClusterStage } from '../../../src/engine/workflows/drill/stage/own-cluster-stage.ts';
import { CouldNotRunError, type StageOptions, TooLateError } from '../../../src/engine/workflows/drill/stage/stage.ts';
import type { DrillHosts } from '../../../src/engine/workflows/drill/staging/drill-hosts.ts';
import type { OwnCluster } from '../../../src/engine/workflows/drill/staging/own-cluster.ts';
import { Recorder } from '../../../src/engine/workflows/drill/timeline.ts';
import { flagIn } from './terminal.ts';

export async function typeDrill(words: readonly string[]): Promise<Answer<unknown>> {
  const [host, scenario] = [flagIn(words, '--host')!, words[2]!];
  const request = {
    options: { ...(await openHosts({ host: [host] } as never))!, tool: '' },
    history: 'drills',
    confirm: flagIn(words, '--confirm'),
    command: command('drill run', [scenario], { host }),
    recoverCommand: command('recover run', [], { host }),
    isQuiet: true,
  };
  const source = openDrill(scenario, flagIn(words, '--seed'), true);
  return words.includes('--execute') ? onHosts(source, play, request, () => {}) : previewHostDrill(source, request);
}

async function play({ file }: DrillSource, own: OwnCluster): Promise<Answer<unknown>> {
  const options = {
    file,
    recorder: new Recorder(),
    history: { fault: () => {} },
    signal: new AbortController().signal,
  };
  const stage = new OwnClusterStage(options as unknown as StageOptions, own);
  const answer = { data: { changed: true }, screen: () => [] };
  try {
    await stage.up();
    await (own.plan.isRecovery ? loseQuorum(stage, own.control as DrillHosts) : stopInTurn(stage));
    return answer;
  } catch (error) {
    if (![InspectorError, CouldNotRunError, TooLateError].some((kind) => error instanceof kind)) throw error;
    const findings = [finding('still-down', 'error', (error as Error).message)];
    return { ...answer, findings, exits: [EXIT.partial] };
  } finally {
    await stage.down();
  }
}

async function stopInTurn(stage: OwnClusterStage): Promise<void> {
  for (const { members } of stage.own.plan.steps) {
    await stage.kill(members, 'SIGTERM');
    await stage.leader();
    for (const member of members) await stage.start(member);
    await stage.waitUntilHealthy();
  }
}

async function loseQuorum(stage: OwnClusterStage, hosts: DrillHosts): Promise<void> {
  const { victims, own } = stage;
  await stage.kill(victims);
  await settleAll(victims.map((name) => stage.change(() => hosts.setAside(name, own.runId))));
  await stage.change(() => hosts.recover(own.runId, undefined));
}
