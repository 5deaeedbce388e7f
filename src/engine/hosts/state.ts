/** Begins a script that needs `$state`, the directory in which a host keeps what this tool has to remember there. */
export const STATE_DIRECTORY = 'state=${RAFT_INSPECTOR_STATE:-/var/lib/raft-inspector}';

/** The same, and creates the directory, which only root may enter. */
export const MAKE_STATE_DIRECTORY = `${STATE_DIRECTORY}; (umask 077; mkdir -p -- "$state") || exit`;
