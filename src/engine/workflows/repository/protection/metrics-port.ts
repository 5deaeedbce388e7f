// Serves the metrics of a shipper. The instances of the unit on one machine share a port: each has a socket in their
// common directory, the one that holds the port asks the others there, and another takes the port when that one ends.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { AggregatorRegistry, Gauge, Registry } from 'prom-client';
import { UsageError } from '../../../errors.ts';
import { orElse } from '../../../system/or-else.ts';
import { splitAddress } from '../../../system/route.ts';
import type { Metrics } from './metrics.ts';
import type { ShipperUnit, UnitState } from './unit.ts';

/** Prometheus gives a scrape 10 s by default. */
const ASK_MS = 4000;
const TAKE_OVER_MS = 1000;
const LIST_UNITS_MS = 15_000;

/** What one instance tells another. */
interface Share {
  /** Null if it has no address of its own. It is then served at every port. */
  readonly address: string | null;
  readonly holdsPort: boolean;
  readonly metrics: Metrics;
}

export interface MetricsSource {
  read(): Promise<Metrics>;
  isReady(): boolean;
}

/** Serves /metrics, and at /ready whether the shipper that holds the port is ready. */
export class MetricsPort {
  private readonly port = http.createServer((request, response) => void this.answer(request, response));
  private readonly socket = http.createServer((_request, response) => {
    void this.share().then((share) => response.end(JSON.stringify(share)));
  });
  private readonly timers: NodeJS.Timeout[] = [];
  private instances: readonly UnitState[] = [];

  constructor(
    private readonly address: string | undefined,
    private readonly unit: Pick<ShipperUnit, 'name' | 'directory' | 'listInstances'> | null,
    private readonly source: MetricsSource,
  ) {}

  /** @throws {UsageError} If the address cannot be used, and no other instance serves it. */
  async open(): Promise<void> {
    const { address, unit, socketPath } = this;
    if (socketPath !== null) {
      orElse(() => fs.rmSync(socketPath, { force: true }), null);
      // An instance of another user cannot share, and serves only its own address.
      await once(this.socket.listen(socketPath), 'listening').catch(() => null);
    }
    if (address === undefined) return;
    // The holder may end between the attempt and the question.
    const cause = (await this.listen(address)) && !(await this.isServed(address)) && (await this.listen(address));
    if (cause)
      throw new UsageError(`--metrics cannot listen on ${address} (${cause.code})`, 'Give a free host:port', { cause });
    if (unit === null) return;
    const listUnits = async (): Promise<void> => {
      if (this.port.listening) this.instances = await unit.listInstances();
    };
    this.timers.push(
      setInterval(() => void (this.port.listening || this.listen(address)), TAKE_OVER_MS).unref(),
      setInterval(() => void listUnits(), LIST_UNITS_MS).unref(),
    );
    void listUnits();
  }

  close(): void {
    for (const timer of this.timers) clearInterval(timer);
    for (const server of [this.port, this.socket]) server.close().closeAllConnections();
  }

  /** The path of a socket has room for about 100 bytes, and the name of a unit may be longer. */
  private get socketPath(): string | null {
    const { unit } = this;
    if (unit?.directory === undefined) return null;
    return path.join(unit.directory, `${createHash('sha256').update(unit.name).digest('hex').slice(0, 16)}.sock`);
  }

  /** Returns the failure. */
  private async listen(address: string): Promise<NodeJS.ErrnoException | null> {
    try {
      await once(this.port.listen(splitAddress(address)), 'listening');
      return null;
    } catch (error) {
      return error as NodeJS.ErrnoException;
    }
  }

  private async isServed(address: string): Promise<boolean> {
    if (!this.socket.listening) return false;
    return (await this.askOthers()).some((other) => other.holdsPort && other.address === address);
  }

  private async share(): Promise<Share> {
    return { address: this.address ?? null, holdsPort: this.port.listening, metrics: await this.source.read() };
  }

  /** One that does not answer is left out, and so counts as missing. */
  private async askOthers(): Promise<Share[]> {
    const { socketPath } = this;
    if (socketPath === null) return [];
    const directory = path.dirname(socketPath);
    const others = orElse(() => fs.readdirSync(directory), [])
      .map((name) => path.join(directory, name))
      .filter((file) => file.endsWith('.sock') && file !== socketPath);
    return (await Promise.all(others.map((file) => ask(file).catch(() => [])))).flat();
  }

  private async answer({ url }: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    if (url === '/ready') return void response.writeHead(this.source.isReady() ? 200 : 503).end();
    if (url?.split('?')[0] !== '/metrics') return void response.writeHead(404).end();
    try {
      const [own, others, units] = await Promise.all([this.source.read(), this.askOthers(), this.describeUnits()]);
      const served = others.filter(({ address }) => address === null || address === this.address);
      const registry = AggregatorRegistry.aggregate([own, ...served.map(({ metrics }) => metrics), units]);
      const text = await registry.metrics();
      response.writeHead(200, { 'content-type': registry.contentType }).end(text);
    } catch {
      // The answer of another instance, which may be of another release, must not end this backup.
      response.writeHead(500).end();
    }
  }

  /** An instance that fails at every start exports nothing itself. */
  private describeUnits(): Promise<Metrics> {
    const registry = new Registry();
    if (this.instances.length > 0) {
      const help = '1 if this instance of the unit has started, and 0 if it is only enabled or still tries to';
      const gauge = new Gauge({ name: 'raft_backup_unit_active', help, labelNames: ['unit'], registers: [registry] });
      for (const { name, isActive } of this.instances) gauge.set({ unit: name }, Number(isActive));
    }
    return registry.getMetricsAsJSON();
  }
}

async function ask(socketPath: string): Promise<Share> {
  const request = http.get({ socketPath, agent: false, signal: AbortSignal.timeout(ASK_MS) });
  const [response] = (await once(request, 'response')) as [http.IncomingMessage];
  request.on('error', (error) => response.destroy(error));
  return (await json(response)) as Share;
}
