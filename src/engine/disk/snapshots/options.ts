import type { Progress } from '../../model/reading.ts';
import type { Keyring } from '../../raft/native/keyring.ts';
import type { RecordSink } from './record-sink.ts';
import type { ContentDepth } from '../../products/hashicorp/snapshot/state-content.ts';
import type { MakeRoom } from '../../formats/archives/unpack.ts';

export interface VerifyOptions {
  progress?: Progress;
  /** For encrypted snapshots of the embedded engine. */
  keys?: Keyring;
  /** `restore` decodes the whole content as a restore would, and recounts it. Default `count`. */
  depth?: ContentDepth;
  /** Given every record as well; only at depth `restore`. */
  records?: RecordSink | undefined;
  /** Also collect what identifies the cluster of the snapshot, which takes longer. */
  readsOrigin?: boolean;
  /** Where packed snapshots may be unpacked to; without it they are named as packed, and left at that. */
  makeRoom?: MakeRoom;
}
