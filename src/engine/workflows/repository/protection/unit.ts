// What a shipper knows of systemd, when deploy/systemd/raft-protect@.service runs it.
import { run } from '../../../system/process.ts';
import { unitProperty } from '../../../sites/services/unit-neighbours.ts';

const ASK_MS = 10_000;

export interface UnitState {
  readonly name: string;
  readonly isActive: boolean;
}

export class ShipperUnit {
  private sending: Promise<unknown> = Promise.resolve();

  /** @param directory Is shared by all instances of the unit. */
  private constructor(
    readonly name: string,
    readonly directory: string | undefined,
    private readonly socket: string | undefined,
  ) {}

  /** Takes its variables out of the environment, because a rehearsed server would otherwise report to systemd too. */
  static take(env: NodeJS.ProcessEnv): ShipperUnit | null {
    const { RAFT_INSPECTOR_UNIT: name, RUNTIME_DIRECTORY: directories, NOTIFY_SOCKET: socket } = env;
    if (!name) return null;
    delete env['RAFT_INSPECTOR_UNIT'];
    delete env['NOTIFY_SOCKET'];
    return new ShipperUnit(name, directories?.split(':')[0], socket);
  }

  /** Whether `systemctl start` waits for `notify`. */
  get isAwaited(): boolean {
    return this.socket !== undefined;
  }

  /** Sets the text of `systemctl status`. Returns whether systemd has got it. Node cannot write to that kind of socket. */
  notify(status: string, ...flags: '--ready'[]): Promise<boolean> {
    const env = { ...process.env, NOTIFY_SOCKET: this.socket };
    const words = [`--status=${status.replaceAll(/\s+/g, ' ').slice(0, 1000)}`, ...flags];
    const sent = this.sending.then(
      async () => this.isAwaited && (await run('systemd-notify', words, { env, timeoutMs: ASK_MS })).code === 0,
    );
    this.sending = sent;
    return sent;
  }

  /** The instances that are meant to run on this machine. Empty if systemd cannot be asked. */
  async listInstances(): Promise<UnitState[]> {
    const pattern = this.name.replace(/@.*/, '@*.service');
    const words = ['show', '--all', '--property=Id,ActiveState,UnitFileState', '--', pattern];
    const { code, stdout } = await run('systemctl', words, { timeoutMs: ASK_MS });
    return code === 0 ? parseInstances(stdout) : [];
  }
}

/** Takes the output of `systemctl show`. An instance that is neither enabled nor started has been given up. */
export function parseInstances(shown: string): UnitState[] {
  return shown.split('\n\n').flatMap((unit) => {
    const [name, state] = [unitProperty(unit, 'Id'), unitProperty(unit, 'ActiveState')];
    const isWanted = unitProperty(unit, 'UnitFileState').startsWith('enabled') || state.startsWith('activ');
    return name !== '' && isWanted ? [{ name, isActive: state === 'active' }] : [];
  });
}
