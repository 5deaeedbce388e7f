import fs from 'node:fs';
import path from 'node:path';

/**
 * Says which commands of a checkout's manifest a program cannot load. Help would not show that, because it is made from
 * the manifest. An unknown flag is rejected only by the parser of the loaded command, before the command does anything.
 */
export function findUnloadedCommands(root, run) {
  const manifest = JSON.parse(fs.readFileSync(path.join(root, 'oclif.manifest.json'), 'utf8'));
  const commands = Object.keys(manifest.commands).map((id) => id.replaceAll(':', ' '));
  if (!commands.includes('doctor')) return ['the manifest lacks doctor'];
  return commands.flatMap((command) => {
    const { code, stderr } = run([...command.split(' '), '--no-such-flag']);
    const isLoaded = code === 2 && stderr.includes(`${command} has no flag --no-such-flag`);
    return isLoaded ? [] : [`${command} exits with ${code}: ${stderr}`];
  });
}
