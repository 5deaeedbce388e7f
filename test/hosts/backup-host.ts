// A spare host of a bed as the machine that runs the shipped unit, set up as the guide says.
import assert from 'node:assert/strict';
import type { Bed, BedOptions } from './bed/bed.ts';
import { installTool } from './bed/system.ts';

export const BACKUP_HOST = 4;
export const METRICS = '127.0.0.1:9479';
const TOOL = '/opt/raft-inspector';

export const WITH_BACKUP_HOST: Pick<BedOptions, 'spares' | 'customize'> = {
  spares: 1,
  customize: (disk, n) => (n === BACKUP_HOST ? installTool(disk, TOOL) : undefined),
};

export class BackupHost {
  private readonly profiles: Record<string, object> = {};

  constructor(private readonly bed: Bed) {}

  async setUp(): Promise<void> {
    const keys = (await this.bed.laptop('tar -c .ssh | base64')).stdout;
    await this.run(
      `mkdir -p ~/.config/raft-inspector /etc/raft-inspector; echo '${keys}' | base64 -d | tar -x --no-same-owner -C ~`,
    );
    await this.run(`cp ${TOOL}/deploy/systemd/raft-protect@.service /etc/systemd/system/`);
    await this.write('/etc/raft-inspector/environment', `RAFT_INSPECTOR_METRICS=${METRICS}\n`);
  }

  run(script: string, ...args: string[]): Promise<string> {
    return this.bed.root(BACKUP_HOST, script, ...args);
  }

  attempt(script: string) {
    return this.bed.tryRoot(BACKUP_HOST, script);
  }

  /** The program ends with the bed at the latest. */
  spawn(words: readonly string[], env: Record<string, string> = {}) {
    return this.bed.spawn(BACKUP_HOST, 'root', words, { env });
  }

  async write(file: string, text: string): Promise<void> {
    await this.run('printf %s "$2" >"$1"', file, text);
  }

  async addProfile(name: string, profile: object): Promise<void> {
    this.profiles[name] = { repo: `/mnt/backups/${name}`, ...profile };
    await this.write('/root/.config/raft-inspector/config.yaml', JSON.stringify({ profiles: this.profiles }));
  }

  /** One profile and one command. */
  async protect(name: string, profile: object): Promise<void> {
    await this.addProfile(name, profile);
    const { code, stderr } = await this.attempt(`systemctl enable --now raft-protect@${name}`);
    assert.equal(code, 0, stderr + (await this.status(name)));
  }

  async status(name: string): Promise<string> {
    return (await this.attempt(`systemctl status --full --no-pager raft-protect@${name}`)).stdout;
  }

  async property(name: string, property: string): Promise<string> {
    return (await this.run(`systemctl show --value -p ${property} raft-protect@${name}`)).trim();
  }

  scrape(): Promise<string> {
    return this.run(`curl -sSf http://${METRICS}/metrics`);
  }
}
