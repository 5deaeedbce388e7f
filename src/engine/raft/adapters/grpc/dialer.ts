import type tls from 'node:tls';
import type { FrameHead } from './peer-codec.ts';
import type { Security } from './credentials.ts';
import type { Founders } from './founders.ts';
import type { Introduction, OwnLineage } from './peer-match.ts';

/** What every outgoing connection of a member needs to know. */
export interface Dialer {
  readonly security: Security;
  /** Null without TLS; replaced when the certificate is renewed. */
  context: tls.SecureContext | null;
  readonly self: Omit<FrameHead, 'to'>;
  readonly founders: Founders;
  /** The name of the state machine. If it is undefined, it is not compared. */
  readonly machine: string | undefined;
  readonly lineage: OwnLineage;
  /** The address to dial for a peer. The practice cluster uses this to insert its proxies. */
  address(id: string, address: string): string;
  /** Where this member can be dialled, `host:port`. */
  advertised(): string;
}

export function buildIntroduction({
  self,
  founders,
  machine,
  lineage,
}: Dialer): Required<Introduction> & Dialer['self'] {
  return { ...self, founders, machine, lineageId: lineage.id ?? undefined };
}
