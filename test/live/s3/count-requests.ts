// Counts the requests of a shipper for docs/reference/s3.md, through a gateway before a real MinIO.
//
//   npm run build && node --import tsx test/live/s3/count-requests.ts [minutes]
import { RunningCli } from '../../helpers/cli-process.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { FaultyProxy } from '../../helpers/faulty-proxy.ts';
import { until } from '../../helpers/lab.ts';
import { Minio } from '../../helpers/minio.ts';
import { pause } from '../../helpers/pause.ts';
import { etcdStore } from '../data/stores.ts';

const MINUTES = Number(process.argv[2] ?? 15);
const MONTH_MINUTES = 30 * 24 * 60;
const KINDS = { PUT: /^PUT/, LIST: /^GET \S+list-type/, GET: /^GET (?!\S+list-type)/, DELETE: /^(?:DELETE|POST)/ };

const minio = await Minio.start();
const busy = etcdStore(await EtcdTrio.start('3.5', [], ['n1']));
const idle = etcdStore(await EtcdTrio.start('3.5', [], ['n1']));
const cases = [
  { name: 'busy', cluster: busy, interval: '1s' },
  { name: 'busy', cluster: busy, interval: '10s' },
  { name: 'idle', cluster: idle, interval: '1s' },
];
await Promise.all([busy.put('app/a', 'a'), idle.put('app/a', 'a')]);
const writer = setInterval(() => void busy.put('app/a', String(Date.now())), 200);

async function count({ name, cluster, interval }: (typeof cases)[number]): Promise<void> {
  const gateway = await FaultyProxy.start(minio.address);
  const flags = ['--repo', `s3://backups/${name}-${interval}`, '--interval', interval, '--timeout', `${MINUTES + 2}m`];
  const words = [
    'snapshot',
    'follow',
    cluster.directories[0]!,
    ...flags,
    '--no-encryption',
    '--snapshot-every',
    '24h',
    '--keep-within',
    '7d',
  ];
  const shipper = new RunningCli([...words, ...cluster.words], { ...minio.env, AWS_ENDPOINT_URL_S3: gateway.url });
  try {
    await until('the first snapshot', async () => shipper.stdout.includes('"snapshot"'), 60_000);
    await pause(10_000);
    gateway.seen.length = 0;
    await pause(MINUTES * 60_000);
    const counts = Object.entries(KINDS).map(([kind, pattern]) => {
      const { length } = gateway.matching(pattern);
      return `${kind} ${length} (${Math.round((length * MONTH_MINUTES) / MINUTES)} in 30 days)`;
    });
    console.log(`${name}, --interval ${interval}, ${MINUTES} min: ${counts.join(', ')}`);
    for (const event of shipper.rows<any>()) if (event.event === 'problem') console.log(event.message);
  } finally {
    shipper.kill();
    gateway.close();
  }
}

try {
  await Promise.all(cases.map(count));
} finally {
  clearInterval(writer);
  await Promise.all([busy.end(), idle.end(), minio.end()]);
}
