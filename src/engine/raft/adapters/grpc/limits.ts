/** Limits on what is sent and accepted, in bytes unless stated otherwise. */
export const LIMITS = {
  /** Largest frame or request taken from the network. */
  frameBytes: 9 * 1024 * 1024,
  /** A frame is closed when it holds this much. */
  frameTargetBytes: 1024 * 1024,
  /** A message that is alone in its frame may be this large; larger ones are dropped by the sender. */
  messageBytes: 8 * 1024 * 1024,
  /** The largest result or event that is sent to a client. The rest of its frame is left for the other fields. */
  answerBytes: 9 * 1024 * 1024 - 1024,
  /** The message of a failure is cut off here, because it may have to fit in an HTTP/2 header. */
  failureBytes: 2048,
  /** The longest time that a call waits, in milliseconds. */
  timeoutMs: 24 * 3_600_000,
  messagesPerFrame: 1_024,
  entriesPerAppend: 1_024,
  chunkBytes: 1024 * 1024,
  manifestBytes: 1024 * 1024,
  /** Characters of ids, names, addresses. */
  nameLength: 256,
  /** Pieces of a snapshot sent to a client. */
  downloadPieceBytes: 256 * 1024,
} as const;

/** How many of each a member serves at once. They are counted separately, so that no kind can crowd out another. */
export const CAPACITY = {
  /** Commands and queries that have not been answered yet. */
  calls: 4_096,
  watches: 4_096,
  /** Streams of commands or queries. A client keeps one of each open, so this allows two for every connection. */
  streams: 20_000,
  /** Changes of the membership or the leader, snapshots and compactions. */
  operations: 256,
  downloads: 256,
  /** Connections of clients. Those of other members are not counted. */
  connections: 8_192,
};

export type Capacity = Readonly<typeof CAPACITY>;

/** Both sides detect a dead connection by a ping after 2 s of silence, which times out 6 s later. */
const KEEPALIVE = {
  'grpc.keepalive_time_ms': 2_000,
  'grpc.keepalive_timeout_ms': 6_000,
  'grpc.keepalive_permit_without_calls': 1,
} as const;

/**
 * Options of every channel: no shared subchannels (a lane is a connection of its own), no proxies, no retries behind
 * our back.
 */
export const CHANNEL_OPTIONS = {
  ...KEEPALIVE,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.max_receive_message_length': LIMITS.frameBytes,
  'grpc.max_send_message_length': LIMITS.frameBytes,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  'grpc-node.flow_control_window': 1024 * 1024,
} as const;

export const SERVER_OPTIONS = {
  ...KEEPALIVE,
  'grpc.enable_channelz': 0,
  'grpc.max_receive_message_length': LIMITS.frameBytes,
  'grpc.max_send_message_length': LIMITS.frameBytes,
  // Beyond this, HTTP/2 makes every call of a connection wait. It must be out of reach of one client's watches and calls.
  'grpc.max_concurrent_streams': 2 * (CAPACITY.watches + CAPACITY.calls),
} as const;
