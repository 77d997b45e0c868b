import assert from 'node:assert/strict'
import { commitName, LOG_FOLDER } from '../../../src/sql/delta/log/log-files.ts'
import { checkpointPath } from '../../../src/sql/streams/checkpoint-store.ts'
import { bytesOf } from '../../../test/support/file-bytes.ts'
import { collectGarbage } from '../../../test/support/garbage.ts'
import { commitOf, metaData, PROTOCOL } from '../../../test/support/sql/delta-logs.ts'
import { BenchMesh, residentBytes, withWorkers } from '../bench-mesh.ts'
import { median, ms, timeMs, type Figures } from '../figures.ts'
import { COLUMNS, eventsOf, idSumOf, type Event } from './event-files.ts'
import { Follower } from './follower.ts'

/** The first and the last of these are compared: a thousand of 5,000 batches each. */
const PERIODS = 5
const MAINTENANCE_RUNS_PER_PERIOD = 5
const CHECKPOINT = 'load'

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(0)} MB`
const MEASURES = [
  { key: 'batchMs', name: 'time per batch', format: ms },
  { key: 'heapBytes', name: 'heap of the program', format: megabytes },
  { key: 'programBytes', name: 'memory of the program', format: megabytes },
  { key: 'peersBytes', name: 'memory of the peers', format: megabytes },
  {
    key: 'bytesPerFile',
    name: 'checkpoint per file',
    format: (bytes: number) => `${bytes.toFixed(0)} bytes`,
  },
] as const
type Sample = Record<(typeof MEASURES)[number]['key'], number>

/** One loop loads files that arrive one by one and stay. Its time includes their puts, OPTIMIZE and VACUUM. */
export async function longStream(figures: Figures, batches: number): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, http: false })
  const { mesh } = bench
  await createTable(bench)
  await mesh.fs.mkdir('/inbox')
  await using follower = new Follower(mesh, '/inbox/*.jsonl', CHECKPOINT, ({ paths, txn }) =>
    mesh.jsonLines<Event>(paths).saveAsTable('events', { mode: 'append', columns: COLUMNS, ...txn }),
  )
  const maintenanceEvery = Math.ceil(batches / PERIODS / MAINTENANCE_RUNS_PER_PERIOD)
  const periodBatches = maintenanceEvery * MAINTENANCE_RUNS_PER_PERIOD
  let files = 0
  const loadAndMaintain = async (): Promise<void> => {
    for (const end = files + maintenanceEvery; files < end; files++)
      await follower.process(() => mesh.fs.put(`/inbox/${files}.jsonl`, eventsOf(files)))
    await mesh.execute('OPTIMIZE events; VACUUM events')
  }

  const periods: Sample[][] = []
  while (periods.length < PERIODS) {
    const samples: Sample[] = []
    while (samples.length < MAINTENANCE_RUNS_PER_PERIOD) {
      const batchMs = (await timeMs(loadAndMaintain)) / maintenanceEvery
      samples.push({ batchMs, ...(await sizesOf(bench, files)) })
    }
    periods.push(samples)
    const values = MEASURES.map(({ key, name, format }) => `${name} ${format(medianOf(samples, key))}`)
    console.log(`  batches ${files - periodBatches + 1} to ${files}: ${values.join(', ')}`)
  }
  const { total } = await mesh.sql('SELECT sum(id) AS total FROM events').first()
  assert.equal(Number(total), idSumOf(files))

  for (const { key, name, format } of MEASURES) {
    const [first, last] = [medianOf(periods[0]!, key), medianOf(periods.at(-1)!, key)]
    figures.add({
      name: `${name}, last ${periodBatches} of ${files} batches`,
      value: format(last),
      against: `${format(first)} in the first ${periodBatches}`,
      score: last / first,
      target: { atMost: 1.2 },
    })
  }
}

/** The median leaves out the warm-up, which would flatter the comparison with the first period. */
function medianOf(samples: Sample[], key: keyof Sample): number {
  return median(samples.map(sample => sample[key]))
}

/** Without a retention period, the run stands for one that lasts much longer than that period. */
async function createTable({ mesh }: BenchMesh): Promise<void> {
  const configuration = {
    'delta.logRetentionDuration': 'interval 0 seconds',
    'delta.deletedFileRetentionDuration': 'interval 0 seconds',
  }
  const creation = commitOf([PROTOCOL, metaData({ id: 'long', shop: 'string' }, { configuration })])
  await mesh.fs.put(`/tables/events/${LOG_FOLDER}/${commitName(0)}`, bytesOf(creation), { parents: true })
}

async function sizesOf({ mesh, peers }: BenchMesh, files: number): Promise<Omit<Sample, 'batchMs'>> {
  let checkpointBytes = 0
  for await (const { type, sizeBytes } of mesh.fs.walk(checkpointPath(CHECKPOINT)))
    if (type === 'file') checkpointBytes += sizeBytes
  await collectGarbage()
  const { heapUsed, rss } = process.memoryUsage()
  return {
    heapBytes: heapUsed,
    programBytes: rss,
    peersBytes: peers.reduce((sum, { pid }) => sum + withWorkers(pid, residentBytes), 0),
    bytesPerFile: checkpointBytes / files,
  }
}
