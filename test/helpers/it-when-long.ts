/** Set by `npm run test:long`. */
export const isLong = process.env['RAFT_INSPECTOR_LONG'] === '1';

/** A test of minutes whose kind another one stands for: `npm run test:long` runs it, else it is shown as pending. */
export const itWhenLong: Mocha.TestFunction | Mocha.PendingTestFunction = isLong ? it : it.skip;
