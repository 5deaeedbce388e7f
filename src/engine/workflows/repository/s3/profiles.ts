import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { UnreadableError, UsageError } from '../../../errors.ts';
import { orElse } from '../../../system/or-else.ts';
import { NotTextError, readTextFile } from '../../../system/text-file.ts';

const MAX_FILE_BYTES = 4 << 20;

/** A nested setting has the name of its parent in front, as in `s3.addressing_style`. */
export type Profile = Readonly<Record<string, string | undefined>>;

/**
 * Reads a profile from AWS's shared config and credentials files, together with its `services` section. Returns null
 * if neither file has it.
 * @throws {UsageError} If a file exists and cannot be read.
 */
export function readProfile(env: NodeJS.ProcessEnv, name = env['AWS_PROFILE'] || 'default'): Profile | null {
  const config = readSections(env, env['AWS_CONFIG_FILE'] || '~/.aws/config');
  const keys = readSections(env, env['AWS_SHARED_CREDENTIALS_FILE'] || '~/.aws/credentials').get(name);
  const own = config.get(`profile ${name}`) ?? (name === 'default' ? config.get(name) : undefined);
  if (own === undefined && keys === undefined) return null;
  return { ...config.get(`services ${own?.['services']}`), ...own, ...keys };
}

/** Reads a file that a setting names, and never quotes its content. @throws {UsageError} */
export function readSecretFile(file: string): string {
  try {
    return readTextFile(file, MAX_FILE_BYTES);
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error;
    throw new UsageError(error instanceof NotTextError ? `${file} is not UTF-8 text` : error.message, error.hint);
  }
}

function readSections(env: NodeJS.ProcessEnv, named: string): Map<string, Profile> {
  const home = env['HOME'] || orElse(() => os.homedir(), '/');
  const file = named.startsWith('~/') ? path.join(home, named.slice(2)) : named;
  return parseSections(file !== os.devNull && fs.existsSync(file) ? readSecretFile(file) : '');
}

function parseSections(text: string): Map<string, Profile> {
  const sections = new Map<string, Record<string, string>>();
  let section: Record<string, string> = {};
  let parent: { key: string; indent: number } | null = null;
  for (const raw of text.split('\n')) {
    const line = (raw.split(/(?:^|\s)[#;]/, 1)[0] ?? '').trim();
    const title = /^\[(.*)\]/.exec(line)?.[1]?.replaceAll(/["']/g, '').trim().replace(/\s+/, ' ');
    const [at, indent] = [line.indexOf('='), raw.search(/\S/)];
    if (title !== undefined) {
      [section, parent] = [sections.get(title) ?? {}, null];
      sections.set(title, section);
    } else if (at > 0) {
      const [key, value] = [line.slice(0, at).trim().toLowerCase(), line.slice(at + 1).trim()];
      if (parent !== null && indent > parent.indent) section[`${parent.key}.${key}`] = value;
      else [section[key], parent] = [value, value === '' ? { key, indent } : null];
    }
  }
  return sections;
}
