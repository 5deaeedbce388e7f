import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { Ajv2020 } from 'ajv/dist/2020.js';
import { ROOT } from './cli.ts';

interface Schema {
  allOf: { if: { properties: { command: { const: string } } } }[];
}

export const SCHEMA_TEXT = fs.readFileSync(path.join(ROOT, 'docs/schema.json'), 'utf8');

/** The shipped schema allows the fields of later releases. This copy allows none that it does not name. */
const { allOf, ...envelope } = JSON.parse(SCHEMA_TEXT, (_key, value: Record<string, unknown> | null) =>
  value?.['type'] === 'object' && 'properties' in value ? { additionalProperties: false, ...value } : value,
) as Schema;

const ajv = new Ajv2020({ strict: false, validateSchema: false, meta: false, inlineRefs: false });
ajv.addSchema(envelope, 'envelope').addSchema({ ...envelope, allOf }, 'whole');

function assertValid(place: string, value: unknown): void {
  const validate = ajv.getSchema(place);
  assert.ok(validate !== undefined, `docs/schema.json has no ${place}`);
  assert.ok(validate(value), JSON.stringify(validate.errors, null, 2));
}

/** Checks an answer against docs/schema.json. Only the part for its command is compiled, which is much faster. */
export function assertAnswer(answer: { command: string }): void {
  assertValid('envelope', answer);
  assertValid(
    `whole#/allOf/${allOf.findIndex((choice) => choice.if.properties.command.const === answer.command)}`,
    answer,
  );
}

/** Checks each line that a stream has printed. */
export function assertEvents(command: string, stdout: string): void {
  for (const line of stdout.trimEnd().split('\n'))
    assertValid(`whole#/$defs/${command.replace(' ', '-')}-event`, JSON.parse(line));
}
