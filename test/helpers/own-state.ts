// Commands without hosts keep their records in the user's state directory, which tests must neither fill nor share.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

const directory = path.join(os.tmpdir(), `raft-inspector-state-${process.pid}-${Date.now()}`);
process.env['XDG_STATE_HOME'] = directory;
process.once('exit', () => fs.rmSync(directory, { recursive: true, force: true }));
