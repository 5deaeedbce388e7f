import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { minioMissing } from '../../helpers/minio.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { type Counts, runSequence } from '../../repository/model/judge.ts';
import { RealWorld } from '../../repository/model/real.ts';

const SEEDS = process.env['RAFT_INSPECTOR_REPOSITORY_SEEDS'] ?? '7';
const [FIRST = 1, LAST = FIRST] = SEEDS.split('-').map(Number);

describe('live: a backup repository, in random sequences on etcd and MinIO', function () {
  this.timeout(1_200_000);
  const counts: Counts = {};
  before(function () {
    skipWithout(this, etcdBinariesMissing() ?? minioMissing());
    ensureBuilt();
  });
  after(() => console.log(`      ${JSON.stringify(counts)}`));

  for (let seed = FIRST; seed <= LAST; seed++)
    it(`restores what it has acknowledged or says what is missing, seed ${seed}`, async () => {
      await runSequence(
        seed,
        await RealWorld.start(),
        counts,
        SEEDS === String(seed) && !process.env['CI'] ? console.log : undefined,
      );
    });
});
