// When `assert.ok` fails without a message, Node parses the source file to quote the expression. Under tsx it is given the position in the
// compiled code, and may search for minutes. That blocks the test, and uses up the time of any loop that waits for the assertion to hold.
import assert from 'node:assert/strict';

function ok(value: unknown, message: string | Error = 'the condition is false'): void {
  if (value) return;
  if (message instanceof Error) throw message;
  throw new assert.AssertionError({ message, actual: value, expected: true, operator: '==', stackStartFn: ok });
}

Object.assign(assert, { ok });
