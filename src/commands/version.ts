import { Flags } from '@oclif/core';
import { BaseCommand, type Answer } from '../cli/frame/base-command.ts';
import { buildVersion } from '../cli/frame/build-version.ts';
import { readLicences } from '../cli/frame/licences.ts';

export interface VersionData {
  name: string;
  version: string;
  /** The version that members of the embedded engine report when they run this build. */
  build: string;
  node: string;
  platform: string;
  /** With `--licences`: the licence of this tool, and the notices of the software that it contains. */
  licences?: string;
}

export default class Version extends BaseCommand<VersionData> {
  static override summary = 'Show the version of this tool and of Node';
  static override description = 'Include the output when you report a problem.';
  static override examples = ['', '--json'];
  static override commonFlags = ['json', 'licences'];
  static override flags = {
    licences: Flags.boolean({
      summary: 'Show the licences of this tool and of the software that it contains',
      aliases: ['licenses'],
    }),
  };

  protected async execute(): Promise<Answer<VersionData>> {
    const { flags } = await this.parse(Version);
    const data = {
      name: this.config.name,
      version: this.config.version,
      build: buildVersion(this.config.version),
      node: process.versions.node,
      platform: `${process.platform}-${process.arch}`,
    };
    if (!flags.licences) return { data, screen: () => [this.config.userAgent] };
    const licences = readLicences(this.config.root);
    return {
      data: { ...data, licences },
      bytes: Buffer.from(licences),
      screen: () => licences.replaceAll('\t', '    ').split(/[\n\f]/),
    };
  }
}
