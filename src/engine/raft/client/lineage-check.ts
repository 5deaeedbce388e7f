import { OF_OTHER_LINEAGE } from '../adapters/grpc/peer-match.ts';
import { CallError, type Lineage, type NodeStatus } from '../ports/node-api.ts';

/** Empty: the member's lineage has no id. Undefined: an empty member, which may still join any lineage. */
export function reportedLineageId({ lineageId, term }: NodeStatus): string | undefined {
  return lineageId ?? (term === 0 ? undefined : '');
}

/** @throws {CallError} `wrong-lineage`, when both ids are known and differ. */
export function checkLineageId(known: Lineage | null, what: string, lineageId: string | undefined): void {
  if (known?.lineageId === undefined || lineageId === undefined || lineageId === known.lineageId) return;
  throw new CallError('failed', 'wrong-lineage', `${what} ${OF_OTHER_LINEAGE}`);
}
