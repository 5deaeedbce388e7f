// The pages of `--help` in the order of use, for man.mjs and commands.mjs.
import { tsImport } from 'tsx/esm/api';
import { commands, wordsOf } from './manifest.mjs';

const { fullFlagRow, groupsOf, offeredFlags, pageOf } = await tsImport('../src/cli/help/pages.ts', import.meta.url);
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

/** The flags of a command as `--help` describes them, except that three dots mark those that may be repeated. */
export function flagRowsOf(command) {
  return offeredFlags(command).map((flag) => {
    const [term, text] = fullFlagRow({ ...flag, multiple: false });
    return { name: flag.name, group: flag.helpGroup, term: flag.multiple ? `${term}...` : term, text };
  });
}
