import { listGauges, type Sample } from '../../engine/live/gauges.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { REGISTRY_GAUGES, type RegistryCounts } from '../../engine/model/registry-counts.ts';
import { escapeControl } from '../frame/escape.ts';
import type { Lines } from './style.ts';

/** `member list --format prom`: the Prometheus text format, version 0.0.4. Unknown values have no sample. */
export function* prometheusLines(list: MemberList, kind: string, registry: RegistryCounts | null = null): Lines {
  const cluster = { cluster: list.clusterId, kind };
  for (const { name, help, samples } of listGauges(list, kind)) yield* gaugeLines(name, help, samples);
  if (registry === null) return;
  for (const { field, name, help } of REGISTRY_GAUGES) {
    const value = registry[field];
    const samples: Sample[] =
      typeof value === 'number'
        ? [[cluster, value]]
        : Object.entries(value).map(([status, checks]) => [{ status, ...cluster }, checks]);
    yield* gaugeLines(name, help, samples);
  }
}

export function* gaugeLines(name: string, help: string, samples: readonly Sample[]): Lines {
  const known = samples.filter(([, sample]) => sample !== null);
  if (known.length > 0) yield* [`# HELP ${name} ${help}`, `# TYPE ${name} gauge`];
  for (const [labels, sample] of known) {
    const pairs = Object.entries(labels).map(([key, text]) => `${key}="${escapeLabel(text)}"`);
    yield `${name}{${pairs.join(',')}} ${Number(sample)}`;
  }
}

/**
 * The format has only three escapes, and parsers reject the whole file for any other. Other characters that are unsafe
 * on a terminal are therefore spelled out first, as ordinary text of the label.
 */
function escapeLabel(text: string): string {
  const safe = text.split('\n').map(escapeControl).join('\n');
  return safe.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}
