// The commands that read what piles up over time: repositories, the history of drills, and the logs of servers.
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { EXIT } from '../../../src/engine/errors.ts';
import { inParallel } from '../../../src/engine/system/parallel.ts';
import { recordName } from '../../../src/engine/workflows/repository/record.ts';
import { nameSegment } from '../../../src/engine/workflows/repository/segment.ts';
import { CONTENT, generateBackups } from '../../growth/repositories.ts';
import { ROOT } from '../../helpers/cli.ts';
import type { Story } from '../../helpers/log-stories.ts';
import { Minio } from '../../helpers/minio.ts';
import { TcpProxy } from '../../helpers/tcp-proxy.ts';
import { scheduledProof } from '../../helpers/year-of-runs.ts';
import { ANY_VERDICT, type Part, type Trial } from './trial.ts';

const CALENDAR = ['--keep-within', '1d', '--keep-daily', '30', '--keep-monthly', '12'];

/** Hourly snapshots. Their content is a stand-in that counts as encrypted, so only its checksum is verified. */
function* generateObjects(snapshots: number, segmentsEach: number): Generator<[name: string, content: string]> {
  const { records, segments } = generateBackups(snapshots, { segments: segmentsEach }, Date.now());
  for (const plain of records) {
    const record = { ...plain, object: `${plain.object}.age`, recipients: ['age1standin'] };
    yield [record.object, CONTENT.toString()];
    yield [recordName(record), JSON.stringify(record)];
  }
  for (const segment of segments) yield [`${nameSegment(segment, CONTENT)}.gz.age`, CONTENT.toString()];
}

async function readRepository(location: string, trial: Trial, remark = ''): Promise<void> {
  await trial.measure(`snapshot list --repo${remark}`, [location]);
  await trial.measure(`doctor --repo${remark}`, [location], ANY_VERDICT);
  await trial.measure(`snapshot verify --repo${remark}`, [location], { codes: [EXIT.unverifiable] });
  await trial.measure(`snapshot prune --execute${remark}`, ['--repo', location, ...CALENDAR]);
}

async function readDirectory(snapshots: number, trial: Trial): Promise<void> {
  for (const [name, content] of generateObjects(snapshots, 4)) {
    fs.mkdirSync(path.dirname(trial.at(`repo/${name}`)), { recursive: true });
    fs.writeFileSync(trial.at(`repo/${name}`), content);
  }
  await readRepository('repo', trial);
}

async function readBucket(snapshots: number, trial: Trial): Promise<void> {
  const minio = await Minio.start();
  const link = await TcpProxy.open(() => Number(minio.address.split(':')[1]));
  try {
    const put = ([name, content]: [string, string]) => minio.ask('PUT', `/backups/repo/${name}`, content);
    for await (const _ of inParallel(generateObjects(snapshots, 2), 16, put));
    link.delayMs = trial.settings.roundTripMs / 2;
    Object.assign(trial.env, minio.env, { AWS_ENDPOINT_URL_S3: `http://${link.address}` });
    await readRepository('s3://backups/repo', trial, `, a bucket at ${trial.settings.roundTripMs} ms`);
  } finally {
    await link.close();
    await minio.end();
  }
}

async function readDrills(days: number, trial: Trial): Promise<void> {
  fs.mkdirSync(trial.at('history'));
  for (let day = 1; day <= days; day++) {
    const record = scheduledProof(new Date(Date.now() - day * 86_400_000).toISOString(), 9000 + (day % 900));
    fs.writeFileSync(trial.at(`history/${record.drillId}.json`), JSON.stringify(record));
  }
  await trial.measure('drill history', ['--history', 'history'], ANY_VERDICT);
  await trial.measure('drill history -o', ['page.html', '--history', 'history'], ANY_VERDICT);
}

/** Repeats the log of a real server with times that advance. */
async function readServerLog(story: string, megabytes: number, trial: Trial): Promise<void> {
  const packed = fs.readFileSync(path.join(ROOT, `fixtures/logs/stories/${story}.json.gz`));
  const text = (JSON.parse(zlib.gunzipSync(packed).toString()) as Story).logs.join('');
  let ms = Date.UTC(2026, 2, 1);
  for (let bytes = 0; bytes < megabytes * 1e6; bytes += text.length) {
    const later = text.replaceAll(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+Z/g, () => new Date((ms += 3)).toISOString());
    fs.appendFileSync(trial.at('server.log'), later);
  }
  await trial.measure('doctor --log', ['server.log'], ANY_VERDICT);
}

export const RECORD_PARTS: Part[] = [
  { name: 'repository', product: 'any', usual: 720, unit: 'snapshots', work: readDirectory },
  { name: 'bucket', product: 'any', usual: 36, unit: 'snapshots', work: readBucket },
  { name: 'drills', product: 'any', usual: 365, unit: 'records', work: readDrills },
  ...Object.entries({ etcd: 'etcd-3.5', consul: 'consul' }).map(([product, story]): Part => ({
    ...{ name: 'logs', product, usual: 10, unit: 'MB' },
    work: (megabytes, trial) => readServerLog(story, megabytes, trial),
  })),
];
