import { execFile } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { orUndefined } from '../../../src/base/fallbacks.ts'
import { humanBytes } from '../../../src/base/units.ts'
import { startPostgres } from '../../../test/support/postgres-server.ts'
import { BenchMesh, childrenOf, cpuSeconds, run } from '../bench-mesh.ts'
import { median, ms, type Figures } from '../figures.ts'
import { installedEngines, PYTHON, startProcess, type EngineProcess } from '../peers/other-engine.ts'

export interface ConnectorsOptions {
  rows: number[]
  rounds: number
}

const UPDATED_ROWS = 1_000
const JDBC_DRIVER = process.env['SHOAL_BENCH_JDBC_DRIVER'] ?? '/usr/share/java/postgresql.jar'
const LIBRARY = new URL('../../../src/index.ts', import.meta.url).href

const COMPARISONS = [
  { name: 'read into a table, against COPY TO', job: 'read', against: 'copyTo', atMost: 3 },
  { name: 'write, against COPY FROM', job: 'write', against: 'copyFrom', atMost: 2.5 },
  { name: 'mirror scattered updates, against a whole copy', job: 'refresh', against: 'whole', atMost: 0.25 },
  { name: 'Spark reads into Parquet, against COPY TO', job: 'sparkRead', against: 'copyTo' },
  { name: 'Spark writes, against COPY FROM', job: 'sparkWrite', against: 'copyFrom' },
]

function ordersSql(rows: number): string {
  return String.raw`
    create table orders (
      id bigint primary key, ref uuid, amount numeric(14,2), rate numeric, due date, local_at timestamp,
      updated_at timestamptz, meta jsonb, tags text[], receipt bytea, note text);
    insert into orders
    select i, md5(i::text)::uuid, i % 99991 / 100.0, round(i / 3.0, 8), date '2027-01-01' + i % 365,
      timestamp '2027-01-01' + i * interval '1.000001 s', timestamptz '2026-01-01Z' + i * interval '7.000003 s',
      jsonb_build_object('channel', 'shop', 'items', i % 7, 'reference', i * 1000003::int8),
      array['tag ' || i % 40, 'x,y'], decode(md5('receipt' || i), 'hex'),
      case i % 10 when 0 then null when 1 then E'a "note"\nin two lines' else 'the note of order ' || i end
    from generate_series(1, ${rows}) i;
    create table written (like orders including indexes)`
}

/** The processor time of a process and of all that it has started. */
function treeSeconds(pid: number): number {
  return childrenOf(pid).reduce(
    (sum, child) => sum + treeSeconds(child),
    cpuSeconds(pid, { withChildren: true }),
  )
}

/** A child that ends during the count moves its time to its parent, so the count starts again. */
function settledSeconds(pid: number, attempts = 5): number {
  if (attempts === 1) return treeSeconds(pid)
  return orUndefined(() => treeSeconds(pid)) ?? settledSeconds(pid, attempts - 1)
}

async function startSpark(): Promise<EngineProcess | undefined> {
  if (installedEngines(['spark-sql'], 2).length === 0) return undefined
  if (existsSync(JDBC_DRIVER))
    return await startProcess('Spark', PYTHON, [join(import.meta.dirname, 'spark.py'), JDBC_DRIVER])
  console.log(
    `  Spark is not compared: ${JDBC_DRIVER} is missing (SHOAL_BENCH_JDBC_DRIVER names another file)`,
  )
  return undefined
}

/** Reads, writes and mirrors a table of PostgreSQL, beside the server's own COPY. Times are those of all processes. */
export async function connectors(
  figures: Figures,
  { rows: sizes, rounds }: ConnectorsOptions,
): Promise<void> {
  for (const rows of sizes) {
    await using resources = new AsyncDisposableStack()
    const { url, client } = await startPostgres(resources)
    await client.query(ordersSql(rows))
    await client.query('vacuum analyze orders')
    const bench = resources.use(await BenchMesh.start({ peers: 1, workers: 2 }))
    const { mesh, directory } = bench
    const file = join(directory, 'orders.csv')
    const psql = (command: string) => promisify(execFile)('psql', [url, '--command', command])
    const { rows: settings } = await client.query<{ data_directory: string }>('show data_directory')
    const server = Number.parseInt(
      readFileSync(join(settings[0]!.data_directory, 'postmaster.pid'), 'utf8'),
      10,
    )
    const total = (): number =>
      cpuSeconds(process.pid) + settledSeconds(server) + settledSeconds(bench.peers[0]!.pid)
    const cpuMs = async (work: () => Promise<unknown>, preparation = ''): Promise<number> => {
      await client.query(preparation)
      const before = total()
      await work()
      return 1_000 * (total() - before)
    }
    const mirror = (into: string) => mesh.mirrorPostgres(url, 'orders', { into, sourceTypes: true })
    await mirror('refreshed')

    const step = Math.ceil(rows / UPDATED_ROWS)
    const jobs: Record<string, (round: number) => Promise<number>> = {
      copyTo: () => cpuMs(() => psql(String.raw`\copy orders to '${file}' csv`)),
      read: () => cpuMs(() => mesh.read.postgres(url, 'orders').saveAsTable('orders', { mode: 'overwrite' })),
      copyFrom: () => cpuMs(() => psql(String.raw`\copy written from '${file}' csv`), 'truncate written'),
      write: () => cpuMs(() => mesh.table('orders').saveToPostgres(url, 'written'), 'truncate written'),
      whole: round => cpuMs(() => mirror(`whole_${round}`)),
      refresh: round =>
        cpuMs(
          () => mirror('refreshed'),
          `update orders set amount = amount + 1 where id % ${step} = ${round % step}`,
        ),
    }
    const spark = resources.use(await startSpark())
    if (spark !== undefined) {
      const sparkMs = async (job: string, preparation?: string): Promise<number> => {
        let seconds = 0
        const order = { job, url, rows, folder: join(directory, 'spark') }
        const othersMs = await cpuMs(
          async () => (seconds = (await spark.ask(order)).processorSeconds),
          preparation,
        )
        return othersMs + 1_000 * seconds
      }
      jobs['sparkRead'] = () => sparkMs('read')
      jobs['sparkWrite'] = () => sparkMs('write', 'truncate written')
    }
    const runs = new Map<string, number[]>(Object.keys(jobs).map(name => [name, []]))
    for (let round = 0; round <= rounds; round++) {
      for (const [name, job] of Object.entries(jobs)) runs.get(name)!.push(await job(round))
    }
    const add = (name: string, measured: number, against: number, atMost?: number, shown = ms): void =>
      figures.add({
        name: `${name}, ${rows.toLocaleString('en-US')} rows`,
        value: shown(measured),
        against: shown(against),
        score: measured / against,
        ...(atMost !== undefined && { target: { atMost } }),
      })
    for (const { name, job, against, atMost } of COMPARISONS) {
      const [measured, baseline] = [runs.get(job), runs.get(against)]
      if (measured === undefined || baseline === undefined) continue
      add(`${name}, first`, measured[0]!, baseline[0]!)
      add(`${name}, warm`, median(measured.slice(1)), median(baseline.slice(1)), atMost)
    }

    const peakBytes = async (copies: number): Promise<number> => {
      await client.query(
        `drop table if exists repeated, target; create table target (like orders);
         create table repeated as select orders.* from orders, generate_series(1, ${copies})`,
      )
      const program = `
        const { connect } = await import('${LIBRARY}')
        const mesh = await connect()
        await mesh.read.postgres(process.env.DATABASE_URL, 'repeated').saveToPostgres(process.env.DATABASE_URL, 'target')
        await mesh.close()
        console.log(process.resourceUsage().maxRSS * 1024)`
      return Number(
        await run(
          ['--input-type=module', '--eval', program],
          { ...process.env, DATABASE_URL: url },
          directory,
        ),
      )
    }
    add(
      "the program's memory at ten times the rows",
      await peakBytes(10),
      await peakBytes(1),
      1.3,
      humanBytes,
    )
  }
}
