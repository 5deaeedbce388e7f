/** Ids become file names, certificate names and parts of addresses: letters, digits, dots, dashes and underscores. */
const ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
const HOST_PORT = /^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):(\d{1,5})$/;
const MAX_ADDRESS_LENGTH = 255;
const NAME = /^\P{Cc}{1,255}$/u;

/** Completes a sentence that begins with "the id"; null for a valid one. */
export function idProblem(id: string): string | null {
  return ID.test(id)
    ? null
    : 'must be 1 to 63 letters, digits, dots, dashes or underscores, and begin with a letter or digit';
}

/** Completes a sentence that begins with "the address"; null for a valid one. */
export function addressProblem(address: string): string | null {
  const port = address.length > MAX_ADDRESS_LENGTH ? undefined : HOST_PORT.exec(address)?.[2];
  if (port === undefined) return 'must be host:port';
  return Number(port) >= 1 && Number(port) <= 65_535 ? null : 'has a port outside 1..65535';
}

/**
 * Why a member cannot be given these fields, or null. This applies to new values only: a configuration that is already
 * stored has to stay readable, whatever it holds.
 */
export function memberFieldsProblem(fields: {
  readonly id?: string | undefined;
  readonly name?: string | undefined;
  readonly address?: string | undefined;
}): string | null {
  const { id, name, address } = fields;
  return (
    describe('id', id, idProblem) ??
    describe('name', name, (text) => (NAME.test(text) ? null : 'must be 1 to 255 printable characters')) ??
    describe('address', address, addressProblem)
  );
}

function describe(field: string, value: string | undefined, check: (text: string) => string | null): string | null {
  const problem = value === undefined ? null : check(value);
  return problem === null ? null : `the ${field} ${JSON.stringify(value?.slice(0, 80))} ${problem}`;
}
