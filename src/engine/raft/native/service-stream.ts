/**
 * The first byte of the snapshot content of a service's own machine. The number of session rows (u32) follows, then
 * each row with its length (u32), and then whatever the machine wrote. Built-in machines begin with `RIKV` instead.
 */
export const SERVICE_STREAM_VERSION = 1;
