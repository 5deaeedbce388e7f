/** Takes every record of a content in its order: a later one of the same type and key replaces the one before. */
export interface RecordSink {
  put(type: string, key: string, value: Uint8Array): void;
  delete(type: string, key: string): void;
}

/** Fields by which records of Consul and Nomad are told apart, the first that is there. */
const IDENTITIES = ['Key', 'AccessorID', 'ID', 'CheckID', 'Name', 'Node', 'Address', 'Kind'];

/** What a decoded record is called: stays the same while its content changes. */
export function identityOf(type: string, record: unknown): string {
  const fields = fieldsOf(record);
  // A node, or a service or a check on it: all three are `Register`.
  if (type === 'Register') {
    const on = textOf(fieldsOf(fields['Service'])['ID']) ?? textOf(fieldsOf(fields['Check'])['CheckID']);
    return [textOf(fields['Node']) ?? '', ...(on === null ? [] : [on])].join('/');
  }
  const entry = fieldsOf(fields['Entry']);
  if (textOf(entry['Name']) !== null) return [textOf(entry['Kind']), textOf(entry['Name'])].join('/');
  const own = IDENTITIES.map((name) => textOf(fields[name])).find((text) => text !== null) ?? '';
  const space = textOf(fields['Namespace']);
  return space === null || space === 'default' ? own : `${space}/${own}`;
}

function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

function textOf(value: unknown): string | null {
  return typeof value === 'string' && value !== '' ? value : null;
}
