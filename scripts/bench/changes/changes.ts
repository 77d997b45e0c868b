import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { DuckDBInstance } from '@duckdb/node-api'
import { z } from 'zod'
import { literal } from '../../../src/sql/duckdb/sql-text.ts'
import { BenchMesh } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { measured } from '../peers/engine.ts'
import { hasModule, PYTHON } from '../peers/other-engine.ts'
import { CHANGED_ROWS, newest, orders, scattered } from './orders.ts'

export const CHANGE_PARTS = ['vectors', 'rewrite', 'growth', 'aging', 'scans'] as const

export interface ChangesOptions {
  changeParts: (typeof CHANGE_PARTS)[number][]
  scale: number
  rounds: number
  merges: number
}

const ROWS = 6_000_000
const VECTORS = 'delta.enableDeletionVectors = true'
const DELTA_RS_TIMEOUT_MS = 600_000
const DELTA_RS = `
import os, sys, time, pyarrow.parquet as pq
from deltalake import DeltaTable, write_deltalake
os.chdir(sys.argv[1])
write_deltalake('delta-rs', pq.read_table('orders.parquet'))
source = pq.read_table('source.parquet')
start = time.process_time()
merge = DeltaTable('delta-rs').merge(source, 't.id = s.id', source_alias='s', target_alias='t')
assert merge.when_matched_update_all().when_not_matched_insert_all().execute()['num_target_rows_updated'] == len(source)
print(time.process_time() - start, flush=True)
os._exit(0)`

/** What a change of a few rows costs in a large table, in processor seconds of all processes. */
export async function changes(figures: Figures, options: ChangesOptions): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, memory: '1gb' })
  const pids = (await bench.localPeers()).map(({ pid }) => pid)
  const run = new ChangesRun(bench, pids, figures, options)
  await run.startWorkers()
  for (const part of options.changeParts) await run[part]()
}

class ChangesRun {
  readonly #bench: BenchMesh
  readonly #pids: readonly number[]
  readonly #figures: Figures
  readonly #options: ChangesOptions
  readonly #rows: number

  constructor(bench: BenchMesh, pids: readonly number[], figures: Figures, options: ChangesOptions) {
    this.#bench = bench
    this.#pids = pids
    this.#figures = figures
    this.#options = options
    this.#rows = Math.round(ROWS * options.scale)
  }

  /** Their start would count as part of creating the table, and flatter every ratio. */
  async startWorkers(): Promise<void> {
    await this.#bench.mesh
      .range(0, 600)
      .map(id => ({ id }))
      .saveAsTable('first')
  }

  async vectors(): Promise<void> {
    const { mesh } = this.#bench
    const created = await this.#create('marked', this.#rows, VECTORS)
    const bytesBefore = await this.#bytesOf('marked')
    const merges = await this.#repeated(round => this.#merge('marked', scattered(this.#rows, round)))
    const bytes = ((await this.#bytesOf('marked')) - bytesBefore) / merges.length
    this.#report('scattered MERGE / create', merges, created, 0.1)
    if (hasModule('deltalake'))
      this.#report('scattered MERGE / delta-rs', merges, await this.#deltaRs(), 0.25)
    this.#figures.add({
      name: 'its new bytes',
      value: `${(bytes / 1e6).toFixed(2)} MB`,
      score: bytes / 1e6,
      target: { atMost: 1 },
    })
    const reads = await this.#repeated(async round => {
      const rows = await mesh.sql(`from table_changes('marked', ${round + 1}, ${round + 1})`).collect()
      assert.equal(rows.length, 2 * CHANGED_ROWS)
    })
    this.#report('its changes / create', reads, created, 0.15)
    const deletes = await this.#repeated(async round => {
      const { rowCount = 0 } = await mesh.execute(
        `delete from marked where customer = (hash(${5_000 + round}::bigint) % 500000)::int`,
      )
      assert(rowCount > 0)
    })
    this.#report('DELETE of a customer / create', deletes, created, 0.1)
  }

  async rewrite(): Promise<void> {
    const created = await this.#create('rewritten', this.#rows, 'delta.enableDeletionVectors = false')
    const merges = await this.#repeated(round => this.#merge('rewritten', scattered(this.#rows, round)))
    this.#report('scattered MERGE without vectors / create', merges, created, 1.1)
  }

  async growth(): Promise<void> {
    const sizes = { usual: this.#rows, tenfold: 10 * this.#rows }
    const seconds: Record<string, number[]> = { usual: [], tenfold: [] }
    for (const [table, rows] of Object.entries(sizes)) await this.#create(table, rows, VECTORS)
    for (let round = 0; round <= this.#options.rounds; round++)
      for (const [table, rows] of Object.entries(sizes))
        seconds[table]!.push(await this.#seconds(() => this.#merge(table, newest(rows, round))))
    this.#report(
      'MERGE of the newest keys: tenfold / usual table',
      seconds['tenfold']!,
      median(seconds['usual']!.slice(1)),
      1.5,
    )
  }

  async aging(): Promise<void> {
    const { mesh } = this.#bench
    await this.#create('aged', this.#rows, `${VECTORS}, delta.autoOptimize.autoCompact = true`)
    const merges: number[] = []
    for (let round = 0; round < this.#options.merges; round++)
      merges.push(await this.#seconds(() => this.#merge('aged', scattered(this.#rows, round))))
    this.#report(
      `the last ten of ${merges.length} MERGEs / around the tenth`,
      merges.slice(-10),
      median(merges.slice(7, 12)),
      1.5,
    )
    await this.#compareScans('aged', 'a scan then')
    const mean = merges.reduce((sum, each) => sum + each) / merges.length
    this.#figures.add({ name: 'mean MERGE, with compaction', value: `${mean.toFixed(2)} s` })
    const compacted = await mesh
      .sql(`select coalesce(sum(add.size), 0)::double as bytes
      from read_json('/tables/aged/_delta_log/*.json', columns = {add: 'STRUCT(size BIGINT, dataChange BOOLEAN)'}) where not add.dataChange`)
      .first()
    const { bytes } = z.object({ bytes: z.number() }).parse(compacted)
    this.#figures.add({ name: 'written by compaction', value: `${(bytes / 1e6).toFixed(0)} MB` })
  }

  /** The most deleted rows that auto compaction leaves. */
  async scans(): Promise<void> {
    await this.#create('thinned', this.#rows, VECTORS)
    await this.#bench.mesh.execute('delete from thinned where hash(id) % 1000 < 49')
    await this.#compareScans('thinned', 'a scan with 4.9 % deleted rows')
  }

  async #compareScans(table: string, name: string): Promise<void> {
    const { mesh } = this.#bench
    // Another literal inside the aggregate keeps each scan from reusing earlier partial sums.
    const scan = (from: string, round: number): Promise<number> =>
      this.#seconds(() => mesh.sql(`select status, sum(total + ${round}) from ${from} group by 1`).collect())
    const latest: number[] = []
    const fresh: number[] = []
    for (let round = 0; round <= this.#options.rounds; round++) {
      latest.push(await scan(table, round))
      fresh.push(await scan(`${table} at (version => 0)`, round))
    }
    this.#report(`${name} / of the fresh table`, latest, median(fresh.slice(1)), 3)
  }

  #create(table: string, rows: number, properties: string): Promise<number> {
    return this.#seconds(() =>
      this.#bench.mesh.execute(`create table ${table} tblproperties (${properties}) as ${orders(rows)}`),
    )
  }

  async #merge(table: string, source: string): Promise<void> {
    const { rowCounts } = await this.#bench.mesh
      .execute(`merge into ${table} t using (${source}) s on t.id = s.id
      when matched then update set * when not matched then insert *`)
    assert.deepEqual(rowCounts, { updated: CHANGED_ROWS, deleted: 0, inserted: 0 })
  }

  async #bytesOf(table: string): Promise<number> {
    return (await this.#bench.mesh.fs.usage(`/tables/${table}`)).sizeBytes
  }

  async #deltaRs(): Promise<number> {
    const { directory } = this.#bench
    const instance = await DuckDBInstance.create()
    const connection = await instance.connect()
    for (const [name, sql] of Object.entries({
      orders: orders(this.#rows),
      source: scattered(this.#rows, 0),
    }))
      await connection.run(`copy (${sql}) to ${literal(join(directory, `${name}.parquet`))}`)
    connection.closeSync()
    instance.closeSync()
    const { stdout } = await promisify(execFile)(PYTHON, ['-c', DELTA_RS, directory], {
      timeout: DELTA_RS_TIMEOUT_MS,
    })
    return Number(stdout)
  }

  /** A first run, and then the warm ones. */
  async #repeated(work: (round: number) => Promise<void>): Promise<number[]> {
    const seconds: number[] = []
    for (let round = 0; round <= this.#options.rounds; round++)
      seconds.push(await this.#seconds(() => work(round)))
    return seconds
  }

  async #seconds(work: () => Promise<unknown>): Promise<number> {
    return (await measured(this.#pids, () => work().then(() => []))).processorSeconds
  }

  #report(
    name: string,
    [first = Number.NaN, ...later]: readonly number[],
    base: number,
    atMost: number,
  ): void {
    const value = `${median(later).toFixed(2)} s, first ${first.toFixed(2)} s`
    this.#figures.add({
      name,
      value,
      against: `${base.toFixed(2)} s`,
      score: median(later) / base,
      target: { atMost },
    })
  }
}
