// A mocha reporter: the usual spec output, and what became of each file in a file, so that the caller need not parse a screen.
const fs = require('node:fs');
const { reporters } = require('mocha');

const STATES = { passed: 'passed', failed: 'failed', pending: 'skipped' };

class Summary extends reporters.Spec {
  constructor(runner, options) {
    super(runner, options);
    const files = {};
    const of = ({ file = '' }) => (files[file] ??= { ms: 0, passed: 0, failed: 0, skipped: 0, reasons: [] });
    runner.on('test end', (test) => {
      of(test).ms += test.duration ?? 0;
      of(test)[STATES[test.state] ?? 'skipped'] += 1;
    });
    runner.on('hook end', (hook) => {
      if (hook.file) of(hook).ms += hook.duration ?? 0;
    });
    // A hook that fails ends its suite without a test.
    runner.on('fail', (failed) => (of(failed).failed += failed.type === 'hook' ? 1 : 0));
    // Mocha lists the reasons at the end, which may be half an hour away.
    runner.on('fail', (failed, error) => {
      console.log(`FAILED in ${failed.file}: ${String(error?.stack).slice(0, 2000)}`);
      of(failed).reasons.push(`${failed.title}: ${String(error?.message).slice(0, 400)}`);
    });
    runner.once('end', () => {
      const target = process.env.RAFT_INSPECTOR_TEST_TOTALS;
      if (target) fs.writeFileSync(target, JSON.stringify(files));
    });
  }
}

module.exports = Summary;
