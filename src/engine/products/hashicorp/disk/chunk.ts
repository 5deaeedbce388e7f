import type { LogEntry } from '../../../model/reading.ts';
import { ProtobufError, ProtobufReader, WIRE } from '../../../formats/protobuf.ts';

/** The position of an entry within a command that was split into parts. */
export interface Chunk {
  /** The same for all parts of one command. */
  operation: number;
  /** Counts from 1. */
  part: number;
  parts: number;
}

/**
 * A command over 512 KiB is logged in parts, each with a `ChunkInfo` in its extensions: 1 op_num, 2 sequence_num from
 * 0, 3 num_chunks (go-raftchunking types/types.proto). Returns null for an unsplit command, and for other extensions.
 */
export function chunkOf({ extensions }: Pick<LogEntry, 'extensions'>): Chunk | null {
  if (extensions === undefined) return null;
  const numbers = [0, 0, 0, 0];
  try {
    for (const reader = new ProtobufReader(extensions); reader.next();) {
      if (reader.wire === WIRE.varint && reader.field <= 3) numbers[reader.field] = reader.low;
      else if (reader.field !== 4) return null;
    }
  } catch (error) {
    if (error instanceof ProtobufError) return null;
    throw error;
  }
  const [, operation = 0, sequence = 0, parts = 0] = numbers;
  return parts > 0 && sequence < parts ? { operation, part: sequence + 1, parts } : null;
}
