import type { Event } from 'js-yaml';

type Path = readonly PropertyKey[];

/**
 * Returns a function that finds the line of a field in a YAML text. For a missing field, it finds the nearest parent.
 */
export async function yamlLines(text: string): Promise<(at: Path) => number> {
  const { EVENT_ID, getScalarValue, parseEvents } = await import('js-yaml');
  const events = parseEvents(text, {});

  /** The index of the first event after the node that starts at this index. */
  const behind = (index: number): number => {
    let depth = 0;
    for (let at = index; at < events.length; at += 1) {
      const type = events[at]?.type;
      if (type === EVENT_ID.SEQUENCE || type === EVENT_ID.MAPPING) depth += 1;
      if (type === EVENT_ID.POP) depth -= 1;
      if (depth === 0) return at + 1;
    }
    return events.length;
  };
  const offsetOf = (event: Event | undefined): number =>
    event?.type === EVENT_ID.SCALAR ? event.valueStart : event !== undefined && 'start' in event ? event.start : 0;

  return (path) => {
    let [now, offset] = [1, 0]; // the first event is the document's
    for (const key of path) {
      const isMapping = events[now]?.type === EVENT_ID.MAPPING;
      if (!isMapping && events[now]?.type !== EVENT_ID.SEQUENCE) break;
      let child = now + 1;
      for (let at = 0; events[child]?.type !== EVENT_ID.POP && child < events.length; at += 1) {
        const event = events[child];
        if (isMapping ? event?.type === EVENT_ID.SCALAR && getScalarValue(text, event) === key : at === key) break;
        child = behind(isMapping ? child + 1 : child);
      }
      if (events[child]?.type === EVENT_ID.POP) break;
      offset = offsetOf(events[child]);
      now = isMapping ? child + 1 : child;
    }
    return text.slice(0, offset).split('\n').length;
  };
}
