// The pages of `--help` in the order of use, for man.mjs and commands.mjs.
import { tsImport } from 'tsx/esm/api';
import { commands, wordsOf } from './manifest.mjs';

const { groupsOf, pageOf } = await tsImport('../src/cli/help/pages.ts', import.meta.url);
const { FLAG_TOPICS, TOPICS } = await tsImport('../src/cli/help/topics.ts', import.meta.url);

export const commandPages = [
  ...new Set([...Object.keys(TOPICS), ...commands.map(({ id }) => id.split(':')[0])]),
].flatMap((topic) => {
  const page = (command, isAdvanced) => ({
    ...pageOf(command.id, commands),
    name: wordsOf(command),
    topic,
    isAdvanced,
  });
  return [
    ...commands.filter(({ id }) => id === topic).map((command) => page(command, false)),
    ...groupsOf(topic, commands).flatMap(({ title, members }) =>
      members.filter(({ id }) => id.startsWith(`${topic}:`)).map((command) => page(command, title === 'ADVANCED')),
    ),
  ];
});

export const flagPages = Object.keys(FLAG_TOPICS).map((topic) => ({
  ...pageOf(topic, commands),
  name: `help ${topic}`,
}));
