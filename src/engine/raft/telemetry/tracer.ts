import { type Context, defaultTextMapGetter, ROOT_CONTEXT, type Span, trace, TraceFlags } from '@opentelemetry/api';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { resourceFromAttributes } from '@opentelemetry/resources';
import { BasicTracerProvider, BatchSpanProcessor, type SpanExporter } from '@opentelemetry/sdk-trace-base';

const EXPORT_EVERY_MS = 1000;
/** This timeout also limits how long a hanging collector can delay the shutdown of a member. */
const EXPORT_TIMEOUT_MS = 2000;
const propagator = new W3CTraceContextPropagator();

/** Nothing is registered globally: a service that embeds a member keeps its own OpenTelemetry setup. */
export function tracerProvider(
  member: { readonly clusterId: string; readonly id: string; readonly version: string },
  otlp: string | null,
  onFailure: (error: Error) => void,
): BasicTracerProvider {
  const batching = { scheduledDelayMillis: EXPORT_EVERY_MS };
  return new BasicTracerProvider({
    resource: resourceFromAttributes({
      'service.name': member.clusterId,
      'service.instance.id': member.id,
      'service.version': member.version,
    }),
    spanProcessors: otlp === null ? [] : [new BatchSpanProcessor(exporterTo(otlp, onFailure), batching)],
  });
}

/** Reports the first failure of each outage. */
function exporterTo(url: string, onFailure: (error: Error) => void): SpanExporter {
  const exporter = new OTLPTraceExporter({ url, timeoutMillis: EXPORT_TIMEOUT_MS });
  let isFailing = false;
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        if (result.error !== undefined && !isFailing) onFailure(result.error);
        isFailing = result.error !== undefined;
        done(result);
      }),
    shutdown: () => exporter.shutdown(),
  };
}

/** Null when the text is not a W3C `traceparent`, or its sender did not sample the trace. */
export function sampledContext(traceparent: string): Context | null {
  const context = propagator.extract(ROOT_CONTEXT, { traceparent }, defaultTextMapGetter);
  return ((trace.getSpanContext(context)?.traceFlags ?? 0) & TraceFlags.SAMPLED) === 0 ? null : context;
}

export function formatTraceparent(span: Span): string {
  const { traceId, spanId } = span.spanContext();
  return `00-${traceId}-${spanId}-01`;
}
