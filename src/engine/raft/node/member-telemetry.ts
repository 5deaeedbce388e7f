import type { NodeObserver } from '../runtime/contract.ts';
import type { MemberFacts } from '../telemetry/gauges.ts';
import type { MemberMetrics } from '../telemetry/member-metrics.ts';
import type { WriteTraces } from '../telemetry/write-traces.ts';
import type { NodeConfig } from './config.ts';
import type { Log } from './line-log.ts';
import { splitAddress, toListenError } from './listen.ts';
import { MemberLog } from './member-log.ts';

/** What has to be closed, in the order it was opened. */
export type Closers = (() => Promise<void> | void)[];

interface Telemetry {
  readonly metrics: MemberMetrics | null;
  readonly traces: WriteTraces | null;
  /** Feeds the log, and both of those. */
  readonly observer: Required<NodeObserver>;
}

/** The libraries for metrics and traces are loaded only where the configuration asks for them. */
export async function openTelemetry(
  config: NodeConfig,
  facts: MemberFacts,
  log: Log,
  closers: Closers,
): Promise<Telemetry> {
  const events = new MemberLog(log);
  const metrics = await openMetrics(config, facts, closers);
  const traces = await openTraces(config, facts, log, closers);
  const observer: Telemetry['observer'] = {
    stepped(before, input, after, ready) {
      events.stepped(before, input, after, ready);
      metrics?.stepped(before, input, after);
      traces?.stepped(before, input, after, ready);
    },
    traced: (id, traceparent, outcome) => traces?.traced(id, traceparent, outcome),
    applied: (entry) => traces?.applied(entry),
    restored: (index, stateHash) => events.restored(index, stateHash),
    chainBroken: (problem) => events.chainBroken(problem),
    refused(rule, from) {
      events.refused(rule, from);
      metrics?.refused(rule);
    },
  };
  return { metrics, traces, observer };
}

async function openMetrics(config: NodeConfig, facts: MemberFacts, closers: Closers): Promise<MemberMetrics | null> {
  if (config.metrics === undefined) return null;
  const { MemberMetrics } = await import('../telemetry/member-metrics.ts');
  const { serveMetrics } = await import('../telemetry/metrics-server.ts');
  const metrics = new MemberMetrics({ cluster_id: config.clusterId, member: config.member.id }, facts);
  try {
    closers.push(await serveMetrics(metrics, splitAddress(config.metrics.listen)));
  } catch (error) {
    throw toListenError(error, config.file, 'metrics.listen', config.metrics.listen);
  }
  return metrics;
}

async function openTraces(
  { tracing, clusterId, member }: NodeConfig,
  { version }: MemberFacts,
  log: Log,
  closers: Closers,
): Promise<WriteTraces | null> {
  if (tracing === undefined) return null;
  const { tracerProvider } = await import('../telemetry/tracer.ts');
  const { WriteTraces } = await import('../telemetry/write-traces.ts');
  const provider = tracerProvider({ clusterId, id: member.id, version }, tracing.otlp ?? null, ({ message }) =>
    log.write('warn', 'cannot export spans to tracing.otlp; they are dropped', { reason: message }),
  );
  closers.push(() => provider.shutdown());
  return new WriteTraces(provider.getTracer('raft-inspector'), tracing.maxPerSecond, (message, fields) =>
    log.write('info', message, fields),
  );
}
