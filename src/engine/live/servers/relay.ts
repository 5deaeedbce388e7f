/** The first argument with which the rescue executable, which has no `-e`, runs the relay. */
export const RELAY_ENTRY = '/raft-inspector/rehearsal-relay';

/**
 * Runs inside the namespace, beside the server. It receives connections that were accepted outside, and joins them to
 * the server's ports. Nothing leads the other way. It ends the server if this tool dies. In a private root, it also
 * stands in for syslog, and discards what it gets. It creates nothing there once the server has ended, because the root
 * is then being removed.
 */
export const RELAY = `
const net = require('node:net');
const [server, root] = process.argv.slice(-2);
process.on('SIGINT', () => {});
process.on('message', (port, outer) => {
  if (!outer) return;
  const inner = net.connect({ port, host: '127.0.0.1', noDelay: true });
  for (const [from, to] of [[inner, outer], [outer, inner]]) from.on('error', () => to.destroy()).pipe(to);
});
const isServerAlive = () => process.ppid === Number(server);
const end = () => {
  if (isServerAlive()) process.kill(process.ppid, 'SIGKILL');
  process.exit();
};
process.on('disconnect', end);
if (!process.connected || !isServerAlive()) end();
if (root) {
  process.chdir(root);
  net.createServer((socket) => socket.on('error', () => {}).resume()).listen('dev/log');
}`;
