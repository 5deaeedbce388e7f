/** The parts of the manifest that completion needs. */
export interface ManifestCommand {
  id: string;
  hidden?: boolean;
  summary?: string | undefined;
  args?: Record<string, { options?: readonly string[] | undefined }>;
  flags: Record<
    string,
    {
      name: string;
      char?: string | undefined;
      type: 'boolean' | 'option';
      hidden?: boolean;
      summary?: string | undefined;
      options?: readonly string[] | undefined;
    }
  >;
}

export interface FlagWords {
  /** With dashes: `--format`, `-o`. */
  names: string[];
  summary: string;
  takesValue: boolean;
  values: readonly string[];
}

export interface CommandWords {
  /** As typed: `inspect member`. */
  name: string;
  summary: string;
  flags: FlagWords[];
  /** Values of the first argument that are known when the script is made. */
  values: readonly string[];
  /** What else the first argument may be: a file, or a plan of a case in this directory. */
  others: 'none' | 'files' | 'plans';
}

/**
 * The commands and flags to complete, read once from the manifest: completion scripts are static and never start the
 * tool.
 * @param names Names that the first argument of a command may be besides a file, by the command's id.
 */
export function buildVocabulary(
  commands: readonly ManifestCommand[],
  names: Readonly<Record<string, readonly string[]>> = {},
): CommandWords[] {
  return commands
    .filter((command) => !command.hidden)
    .map((command): CommandWords => {
      const [argument = '', { options = undefined } = {}] = Object.entries(command.args ?? {})[0] ?? [];
      return {
        name: command.id.replaceAll(':', ' '),
        summary: firstLine(command.summary),
        flags: Object.values(command.flags)
          .filter((flag) => !flag.hidden)
          .map((flag) => ({
            names: [`--${flag.name}`, ...(flag.char === undefined ? [] : [`-${flag.char}`])],
            summary: firstLine(flag.summary),
            takesValue: flag.type === 'option',
            values: flag.options ?? [],
          }))
          .sort((a, b) => ((a.names[0] ?? '') < (b.names[0] ?? '') ? -1 : 1)),
        values: options ?? names[command.id] ?? [],
        others: options !== undefined ? 'none' : argument === 'plan' ? 'plans' : 'files',
      };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** First words and, for topics, the verbs below them. */
export function groupByTopic(commands: readonly CommandWords[]): Map<string, string[]> {
  const topics = new Map<string, string[]>();
  for (const { name } of commands) {
    const [first = '', second] = name.split(' ');
    const verbs = topics.get(first) ?? [];
    if (second !== undefined) verbs.push(second);
    topics.set(first, verbs);
  }
  return topics;
}

function firstLine(text: string | undefined): string {
  return (text ?? '').split('\n')[0]?.replace(/<%.*?%>/g, '') ?? '';
}
