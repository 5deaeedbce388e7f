// A mocha reporter. It prints the usual output, and writes what became of each test to the file that
// RAFT_INSPECTOR_TEST_REPORT names, so that the caller need not parse a screen.
const fs = require('node:fs');
const path = require('node:path');
const { reporters } = require('mocha');

class Reporter extends reporters.Spec {
  constructor(runner, options) {
    super(runner, options);
    const tests = [];
    const add = (test, state, reason = '') => {
      const file = test.file ? path.relative(process.cwd(), test.file) : '';
      tests.push({ file, title: test.fullTitle(), state, ms: test.duration ?? 0, reason });
    };
    runner.on('pass', (test) => add(test, 'passed'));
    runner.on('pending', (test) => add(test, 'skipped'));
    // This includes hooks. Mocha lists the errors only at the end, which may be minutes away.
    runner.on('fail', (test, error) => {
      console.log(`FAILED in ${test.file}: ${String(error?.stack).slice(0, 2000)}`);
      add(test, 'failed', String(error?.message).slice(0, 400));
    });
    runner.once('end', () => fs.writeFileSync(process.env.RAFT_INSPECTOR_TEST_REPORT, JSON.stringify(tests)));
  }
}

module.exports = Reporter;
