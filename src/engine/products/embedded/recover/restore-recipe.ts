import path from 'node:path';
import type { Recipe, RestoreRequest } from '../../../disk/restore-recipe.ts';
import { commandText } from '../../../model/command.ts';
import { yamlText } from '../../../model/yaml-text.ts';
import { isBuiltIn } from '../../../raft/native/machine-names.ts';
import type { Identity } from '../../../raft/ports/storage.ts';
import { nativeReader } from '../disk/reader.ts';
import { HOST_ADVICE } from './host-advice.ts';
import { restoreNativeSnapshot } from './restore.ts';

export function nativeRecipe({ file, id, addresses, now }: RestoreRequest, from: string): Recipe {
  const [address] = addresses;
  const recipe: Recipe = {
    member: { id: id ?? null, name: id ?? null, addresses: [...addresses], clusterId: null },
    hostAdvice: HOST_ADVICE,
    start: `${commandText('node start')}, with a configuration that names this member and generation`,
    async build(directory) {
      const made = await restoreNativeSnapshot(from, directory, {
        ...(address === undefined ? {} : { address }),
        ...(id === undefined ? {} : { memberId: id }),
        why: { source: path.basename(file) },
        now,
      });
      recipe.member = {
        id: made.identity.memberId,
        name: made.identity.name,
        addresses: [made.address],
        clusterId: made.identity.clusterId,
        generation: made.identity.generation,
      };
      recipe.start = nativeStart(made.identity);
    },
    check(directory) {
      const { report } = nativeReader.read(directory, { depth: 'full' });
      return [
        { name: 'health', ok: ['ok', 'encrypted'].includes(report.health), detail: `reads back: ${report.health}` },
      ];
    },
  };
  return recipe;
}

function nativeStart({ memberId, generation, machine }: Identity): string {
  const starter = isBuiltIn(machine) ? commandText('node start') : 'startMember in your service';
  return (
    `${starter}, with a configuration that says member: {id: ${yamlText(memberId)}}, generation: ${generation}, ` +
    'and no initialMembers, join or lineageId'
  );
}
