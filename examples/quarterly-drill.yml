# .github/workflows/quarterly-drill.yml: loses the majority of a practice cluster each quarter, and fails when an objective is missed.
name: Recovery drill
on:
  schedule: [{ cron: '0 6 1 1,4,7,10 *' }]
  workflow_dispatch:
jobs:
  drill:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      # Replace this address with that of your copy of the raft-inspector repository. docs/guide/1-install.md has other ways to install it.
      - run: npm install -g git+https://git.example.com/raft-inspector.git
      - run: raft-inspector drill run quorum-loss-3 --output results
      - uses: actions/upload-artifact@v4
        if: always()
        with: { name: drill, path: results }
      - uses: mikepenz/action-junit-report@v5
        if: always()
        with: { report_paths: results/junit.xml }
