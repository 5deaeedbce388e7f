// The file is a stand-in whose leaves and holes a test states.
import assert from 'node:assert/strict';
import { CopyFacts } from '../../../../../src/engine/products/hashicorp/salvage/leaf-facts.ts';
import type { LoggedWrites } from '../../../../../src/engine/products/hashicorp/salvage/logged-writes.ts';
import { surveyTree } from '../../../../../src/engine/products/hashicorp/salvage/tree-survey.ts';
import { leafOf } from '../../described-leaves.ts';
import { logOf, sealed, write } from './described-log.ts';

const cold = (bytes = 0): Buffer => Buffer.concat([sealed(99), Buffer.alloc(bytes, 7)]);

function leaf(rows: Record<string, Buffer>, upper: string | null, parents = [1]) {
  const pairs = Object.entries(rows).map(([key, value]) => [Buffer.from(key), value] as const);
  return { kind: 'leaf', ...leafOf(9, pairs), upper: upper === null ? null : Buffer.from(upper), parents };
}

/** @param isWritten Whether another page has taken its place. */
function hole(upper: string, isWritten: boolean, parents = [1]) {
  return { kind: 'hole', torn: null, error: { byteOffset: 8192 }, isWritten, upper: Buffer.from(upper), parents };
}

function survey(
  pieces: object[],
  logged: LoggedWrites,
  applied = logged.last.index,
  reusedAfter: number | null = null,
): string {
  const remains = { walk: () => pieces, pageSize: 4096 };
  const request = {
    remains,
    root: { applied: { index: applied } },
    logged,
    facts: new CopyFacts(logged),
    reusedAfter,
    onPage: () => {},
  };
  const found = surveyTree(request as never);
  return [...found.pieces.map(({ state }) => state), ...(found.mayBeOld ? ['may be old'] : [])].join(' ');
}

describe('the leaves of a described tree of Vault', () => {
  /** The log has written a/1, b/1 and c/1. */
  const logged = logOf(write('a/1', sealed(1)), write('b/1', sealed(2)), write('c/1', sealed(3)));
  const [a, b, c] = [leaf({ 'a/1': sealed(1) }, 'b'), leaf({ 'b/1': sealed(2) }, 'c'), leaf({ 'c/1': sealed(3) }, 'd')];
  const [oldB, oldC] = [leaf({ 'b/1': cold() }, 'c'), leaf({ 'c/0': cold() }, 'd')];
  const untouched = (parents = [1]) => leaf({ 'd/1': cold() }, null, parents);

  it('are sound if they hold what the log has written', () => {
    assert.equal(survey([a, b, c, untouched()], logged), 'sound sound sound sound');
    assert.equal(survey([a, b, oldC, untouched()], logged, 2), 'sound sound sound sound');
  });

  it('are stale if they do not, and cast doubt on their branch unless more of its leaves are current', () => {
    assert.equal(survey([a, b, oldC, untouched()], logged), 'sound sound stale sound');
    assert.equal(survey([a, oldB, oldC, untouched()], logged), 'suspect stale stale suspect');
    const elsewhere = { ...c, parents: [2] };
    assert.equal(survey([a, oldB, elsewhere, untouched()], logged), 'suspect stale sound suspect');
  });

  it('are suspect if they are empty, or at another depth than most', () => {
    assert.equal(survey([a, b, c, leaf({}, null)], logged), 'sound sound sound suspect');
    assert.equal(survey([a, b, c, untouched([1, 2])], logged), 'sound sound sound suspect');
  });

  it('are torn if a key is not one of Vault', () => {
    assert.equal(survey([a, b, c, leaf({ 'd/\0\u0001': cold() }, null)], logged), 'sound sound sound torn');
  });

  it('are suspect beside a page that was used again, unless the log has the last applied entry', () => {
    const beside = (isWritten: boolean, applied: number) =>
      survey([a, hole('c', isWritten), c, untouched([2])], logged, applied);
    assert.deepEqual([beside(true, 3), beside(false, 4)], ['sound lost sound sound', 'sound lost sound sound']);
    assert.equal(beside(true, 4), 'suspect lost suspect sound may be old');
  });

  it('are suspect in an older transaction if a later write may have replaced or split them', () => {
    assert.equal(survey([a, b, c], logged, 2, 2), 'sound sound suspect');
    const beforeC = (rows: number, bytes: number, later = logged): string => {
      const keys = Array.from({ length: rows }, (_, n) => [`c/0${n}`, cold(bytes)]);
      return survey([a, b, leaf(Object.fromEntries(keys), 'd')], later, 2, 2).split(' ')[2]!;
    };
    assert.deepEqual([beforeC(3, 700), beforeC(2, 1100), beforeC(3, 600)], ['sound', 'suspect', 'suspect']);
    assert.equal(beforeC(1, 0, logOf(write('a/1', sealed(1)), write('b/1', sealed(2)), write('c/1', null))), 'sound');
  });
});
