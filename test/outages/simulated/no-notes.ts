// An operator who reads no notes. After the first command, they type only what follows `Next`, and give an attestation
// only if it is true. Afterwards a member is added, hosts reboot, old voters return, and the backup is restored again.
import { EXIT } from '../../../src/engine/errors.ts';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { hostOf } from '../../../src/engine/system/route.ts';
import { checkOldVoters, examineOldVoters } from '../../../src/engine/workflows/doctor/diagnose/old-voters.ts';
import type { Prng } from '../../sim/prng.ts';
import { acknowledgedOn, demand } from './checks.ts';
import type { Operator } from './operator.ts';
import type { Stage } from './stage.ts';
import { openNamedHosts } from './stand-ins/hosts.ts';
import { findServer } from './stand-ins/servers.ts';
import { type Ended, idOf } from './terminal.ts';
import { areApart, copyDisk, lastOf, type Machine, membersOf, revisionOf, type World } from './world.ts';

const ROUNDS = 8;
const SNAPSHOT = ['--snapshot', 'night.snap'];

const hostFlag = (machines: readonly Machine[]): string[] => ['--host', machines.map(({ name }) => name).join()];

export class NoNotes {
  private readonly world: World;
  /** The machines that are off, or behind a broken network. */
  private away: Machine[] = [];
  /** The writes that were acknowledged when a screen said that writes may be lost. */
  private readonly stated = new Set<string>();
  /** The writes that a cluster has acknowledged beside the one that the operator looks after. */
  private readonly elsewhere = new Set<string>();
  private highestRevision = 0;
  private hasDeclined = false;

  /** @param calmDown Ends the events, waits for the colleague, and brings back what the events have taken away. */
  constructor(
    private readonly stage: Stage,
    private readonly chance: Prng,
    private readonly operators: readonly [Operator, Operator],
    private readonly calmDown: () => Promise<void>,
  ) {
    this.world = stage.world;
  }

  /** @param onCommand Gets the first command, which a colleague may type too. */
  async play(onCommand: (retype: (colleague: Operator) => Promise<unknown>) => void): Promise<boolean> {
    const { chance, world } = this;
    world.onSettled = () => this.stage.check(() => this.checkMeetings());
    const { hosts, flags } = this.loseMajority();
    const first = ['recover', 'run', ...hostFlag(hosts), ...flags];
    onCommand((colleague) => this.follow(colleague, first));
    const ends = await this.follow(this.operators[0], first);
    if (!this.stage.hadUnrest && !this.hasDeclined) {
      const exits = ends.map(({ exit }) => exit).join();
      const isSilent = this.away.length > world.founders.length / 2;
      demand((isSilent ? /^4,[08]$/ : /^0,[08]$/).test(exits), 'ends', `the emergency took the exits ${exits}`);
    }
    await this.calmDown();
    if (this.stage.hadUnrest) await this.follow(chance.pick(this.operators), first);
    if (this.leader === undefined) return false;
    const later = [() => this.addMember(), () => this.reboot(), () => this.bringBack(), () => this.restoreAgain()];
    for (const next of [...chance.shuffled(later), () => this.reboot()]) {
      if (this.leader === undefined) return false;
      this.write();
      await next();
      this.checkWrites();
    }
    await this.checkDoctor();
    return true;
  }

  /** The leader of the cluster that the operator looks after. */
  private get leader(): Machine | undefined {
    return this.world.leaders.find((leader) => !this.away.includes(leader));
  }

  private get members(): Machine[] {
    const { leader } = this;
    return this.world.machines.filter((machine) => leader !== undefined && machine.leader === leader);
  }

  private write(): void {
    const { world, leader } = this;
    const before = world.ledger.length;
    this.stage.disturb('clients write', () => world.write(2));
    const own = acknowledgedOn(world, leader === undefined ? [] : [leader]);
    for (const key of world.ledger.slice(before)) if (!own.includes(key)) this.elsewhere.add(key);
    if (leader !== undefined) this.highestRevision = Math.max(this.highestRevision, revisionOf(leader.disk!));
  }

  private loseMajority(): { hosts: Machine[]; flags: string[] } {
    const { chance, world } = this;
    this.write();
    world.backup = copyDisk(world.leaders[0]!.disk!);
    this.write();
    const founders = chance.shuffled(world.machines);
    const lost = founders.slice(0, chance.between((founders.length + 1) / 2, founders.length));
    const usual = chance.pick(['off', 'partition', 'empty'] as const);
    this.stage.disturb(`${lost.map(({ name }) => name).join()} are lost`, () => {
      for (const machine of lost) {
        const fate = chance.chance(0.75) ? usual : chance.pick(['off', 'partition', 'empty'] as const);
        if (fate !== 'partition') world.stop(machine);
        if (fate === 'empty') machine.disk = null;
        else this.away.push(Object.assign(machine, { pod: 'ran', isIsolated: true, isOn: fate === 'partition' }));
      }
    });
    this.stage.disturb('clients write', () => world.write(2));
    const answering = world.reachable;
    const spares = answering.length === 0 || chance.chance(0.4) ? this.away.map(() => world.addMachine()) : [];
    const hosts = spares.length > 0 || chance.chance(0.3) ? [...answering, ...spares] : [...world.machines];
    return { hosts, flags: lost.length === founders.length || chance.chance(0.2) ? SNAPSHOT : [] };
  }

  /** Types a command and then the printed ones, until a change has ended or nothing is printed. */
  private async follow(operator: Operator, words: readonly string[]): Promise<Ended[]> {
    const ends = [await operator.type(words)];
    for (let round = 0; round < ROUNDS; round++) {
      const last = ends.at(-1)!;
      this.noteStated(last);
      const isChange = last.words.includes('--execute');
      if (isChange && (last.exit === EXIT.ok || (last.exit === EXIT.partial && last.problem === null))) break;
      const next = last.exit === null ? last.words : last.next.find((each) => idOf(each) === idOf(words));
      if (next === undefined) break;
      if (last.problem?.rule === 'nodes-unreachable' && !this.makeSure()) break;
      ends.push(await (last.exit === null ? operator.type(next) : operator.follow(last, next)));
    }
    return ends;
  }

  private noteStated({ data, words }: Ended): void {
    const { loss } = (data ?? {}) as Partial<RunReport>;
    if (idOf(words) === 'recover run' && loss !== undefined && loss.verdict !== 'none')
      for (const key of this.world.ledger) this.stated.add(key);
  }

  /** Returns whether the machines that are away are off. If they run, the operator may switch them off. */
  private makeSure(): boolean {
    // A host that has lost its power during the run stays off too.
    for (const machine of this.world.machines.filter((each) => !each.isOn && !this.away.includes(each)))
      this.away.push(Object.assign(machine, { pod: 'ran', isIsolated: true }));
    const running = this.away.filter(({ isRunning }) => isRunning);
    if (running.length === 0) return true;
    this.hasDeclined = this.chance.chance(0.3);
    if (this.hasDeclined) return false;
    this.stage.disturb('the operator switches the silent machines off', () => {
      for (const machine of running) this.world.stop(Object.assign(machine, { isOn: false }));
    });
    return true;
  }

  private async addMember(): Promise<void> {
    const hosts = [...this.members, this.world.addMachine()];
    await this.follow(this.chance.pick(this.operators), ['member', 'add', hosts.at(-1)!.name, ...hostFlag(hosts)]);
  }

  private async reboot(): Promise<void> {
    const { members, world } = this;
    this.stage.disturb('all members reboot', () => {
      for (const machine of members) world.stop(machine);
      world.start(...members);
    });
  }

  private async bringBack(): Promise<void> {
    const { away, world } = this;
    this.stage.disturb('the old voters return', () => {
      for (const machine of away) Object.assign(machine, { pod: 'reported', isIsolated: false, isOn: true });
      world.start(...away);
    });
    // They may have been needed for nothing, and follow the leader that has never lost its majority.
    const isRebuilt = this.leader?.disk?.lineage !== undefined;
    if (!isRebuilt) this.away = [];
  }

  /** The guide names the flags. In some stories, every disk, record and case of the first recovery is gone. */
  private async restoreAgain(): Promise<void> {
    const { members, world, chance } = this;
    const isAllLost = chance.chance(0.4);
    if (isAllLost)
      this.stage.disturb('every member loses its disk', () => {
        for (const machine of members) {
          world.stop(machine);
          machine.disk = null;
          machine.records.clear();
        }
      });
    const replace = isAllLost ? [] : ['--replace', hostFlag(members)[1]!];
    const words = ['recover', 'run', ...hostFlag(members), ...SNAPSHOT, ...replace, '--case', 'again'];
    await this.follow(this.operators[isAllLost ? 1 : 0], words);
    if (this.leader === undefined) for (const key of world.ledger) this.stated.add(key);
  }

  /**
   * Raft messages of Consul, Nomad and Vault name no cluster. A leader overwrites whatever answers at the address of one of
   * its members, and with gossip it also takes in every server that it hears of.
   */
  private checkMeetings(): void {
    const { world } = this;
    if (world.isEtcd) return;
    for (const leader of world.leaders)
      for (const other of world.machines) {
        const { disk, isRunning, address, name } = other;
        if (!isRunning || lastOf(disk!).index === 0 || disk!.lineage === leader.disk!.lineage) continue;
        const isFound = world.product !== 'vault' || membersOf(leader.disk!).some((each) => each.address === address);
        demand(!isFound || areApart(leader, other), 'old-voters', `${leader.name} overwrites the data of ${name}`);
      }
  }

  private checkWrites(): void {
    const { world, leader, highestRevision } = this;
    if (leader === undefined) return;
    const served = acknowledgedOn(world, [leader]);
    const kept = acknowledgedOn(world, this.away);
    const isSafe = (key: string): boolean =>
      this.stated.has(key) || (this.elsewhere.has(key) ? kept : served).includes(key);
    const gone = world.ledger.filter((key) => !isSafe(key));
    demand(gone.length === 0, 'stated-loss', `${gone.join()} are gone, and no screen has said so`);
    const revision = revisionOf(leader.disk!);
    demand(!world.isEtcd || revision >= highestRevision, 'revision', `it went from ${highestRevision} to ${revision}`);
  }

  private async checkDoctor(): Promise<void> {
    const { members } = this;
    const back = this.away.filter(({ isRunning }) => isRunning);
    const ask = async () => {
      const { hosts } = await openNamedHosts({ host: members.map(({ name }) => name) }, {} as never);
      const servers = await Promise.all(hosts.map((host) => findServer(host, {})));
      const admitted = servers.map((server) => ({ server, address: null }));
      return { data: checkOldVoters(await examineOldVoters(servers, admitted)), screen: () => [] };
    };
    const [check] = (await this.operators[0].run(['doctor'], ask)).data as ReturnType<typeof checkOldVoters>;
    const unnamed = back.filter(({ address }) => check?.ok !== false || !check.detail.includes(hostOf(address)));
    demand(members.length === 0 || unnamed.length === 0, 'old-voters', `doctor does not name ${hostFlag(unnamed)[1]}`);
  }
}
