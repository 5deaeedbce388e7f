import path from 'node:path';
import { Args } from '@oclif/core';
import { type Answer, BaseCommand } from '../cli/frame/base-command.ts';
import { UsageError } from '../engine/errors.ts';
import { completionScript, type Shell, SHELLS, buildVocabulary } from '../cli/completion/scripts.ts';

export interface CompletionData {
  shell: Shell;
  script: string;
}

export default class Autocomplete extends BaseCommand<CompletionData> {
  static override summary = 'Print a completion script for your shell';
  static override description = `The script completes commands, flags, flag values, drill names and recovery plan ids.
It does not run this tool, so completion is fast.`;
  static override examples = [
    'source <(raft-inspector autocomplete bash)',
    'zsh > ~/.zfunc/_raft-inspector',
    'fish | source',
  ];
  static override commonFlags = ['json'];
  static override args = {
    shell: Args.string({ description: 'bash, zsh or fish (default: from $SHELL)', options: [...SHELLS] }),
  };

  protected async execute(): Promise<Answer<CompletionData>> {
    const { args } = await this.parse(Autocomplete);
    const asked = args.shell ?? path.basename(process.env['SHELL'] ?? '');
    const shell = SHELLS.find((name) => name === asked);
    if (shell === undefined)
      throw new UsageError('no shell given, and $SHELL is not bash, zsh or fish', 'Add bash, zsh or fish');
    const { catalogue } = await import('../engine/workflows/drill/scenarios/index.ts');
    const drills = catalogue().map(({ name }) => name);
    const { commands } = this.config;
    const lines = completionScript(shell, buildVocabulary(commands, { 'drill:run': drills, 'drill:init': drills }));
    return { data: { shell, script: `${lines.join('\n')}\n` }, screen: () => lines };
  }
}
