import { bytesField, varintField } from '../../../formats/protobuf-writer.ts';
import type { LogIndex, LogPosition } from '../../../raft/core/types.ts';
import type { RaftServer } from '../disk/configuration.ts';

/** The value of `latest_config` in vault.db (Vault physical/raft/types.proto `ConfigurationValue`). */
export function encodeVaultConfiguration(index: LogIndex, servers: readonly RaftServer[]): Buffer {
  return Buffer.concat([
    varintField(1, index),
    ...servers.map(({ id, address, suffrage }) =>
      bytesField(2, Buffer.concat([varintField(1, suffrage), bytesField(2, id), bytesField(3, address)])),
    ),
  ]);
}

/** The value of `latest_indexes` (`IndexValue`). */
export function encodeVaultPosition({ term, index }: LogPosition): Buffer {
  return Buffer.concat([varintField(1, term), varintField(2, index)]);
}
