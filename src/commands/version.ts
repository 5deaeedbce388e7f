import { BaseCommand, type Answer } from '../cli/frame/base-command.ts';
import { buildVersion } from '../cli/frame/build-version.ts';

export interface VersionData {
  name: string;
  version: string;
  /** The version that members of the embedded engine report when they run this build. */
  build: string;
  node: string;
  platform: string;
}

export default class Version extends BaseCommand<VersionData> {
  static override summary = 'Show the version of this tool and of Node';
  static override description = 'Include the output when you report a problem.';
  static override examples = ['', '--json'];
  static override commonFlags = ['json'];

  protected async execute(): Promise<Answer<VersionData>> {
    await this.parse(Version);
    const data = {
      name: this.config.name,
      version: this.config.version,
      build: buildVersion(this.config.version),
      node: process.versions.node,
      platform: `${process.platform}-${process.arch}`,
    };
    return {
      data,
      screen: () => [this.config.userAgent],
    };
  }
}
