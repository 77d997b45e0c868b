import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance, quotedString } from '@duckdb/node-api'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { BenchRows } from '../support/bench-rows.ts'
import {
  RECORD_JOBS,
  TABLE_OF_DAYS,
  type Input,
  type PlacedOrder,
  type RecordJobName,
  type RecordOrder,
} from './jobs.ts'
import { castSql, DUCKDB } from './record-sql.ts'
import { customerAt, eventAt, EVENTS_PER_CUSTOMER, mappedColumns, SHAPES, type ShapeName } from './shapes.ts'

/** The input files of one shape and size, the same on every run. Each is written when a job first needs it. */
export class RecordFiles implements AsyncDisposable {
  readonly #shape: ShapeName
  readonly #rows: number
  readonly #paths = new Map<Input, string>()
  readonly #files = new AsyncDisposableStack()

  constructor(shape: ShapeName, rows: number) {
    this.#shape = shape
    this.#rows = rows
  }

  async orderOf(job: RecordJobName): Promise<RecordOrder> {
    const [first, ...others] = RECORD_JOBS[job].inputs
    const inputs: RecordOrder['inputs'] = [await this.#pathOf(first)]
    for (const input of others) inputs.push(await this.#pathOf(input))
    return { job, shape: this.#shape, inputs }
  }

  async #pathOf(input: Input): Promise<string> {
    const path = this.#paths.get(input) ?? (await this.#write(input))
    this.#paths.set(input, path)
    return path
  }

  async #write(input: Input): Promise<string> {
    const shape = SHAPES[this.#shape]
    if (input === 'events.jsonl')
      return await this.#writeJson(this.#rows, (line, random) => eventAt(shape, this.#rows, line, random))
    if (input === 'customers.jsonl') {
      const customers = Math.ceil(this.#rows / EVENTS_PER_CUSTOMER)
      return await this.#writeJson(customers, (line, random) => customerAt(shape, line, random))
    }
    const events = DUCKDB.view('events', 'events.jsonl', await this.#pathOf('events.jsonl'), shape.columns)
    const path = join(this.#files.use(await tempFolder('bench-records')).path, input)
    const layout = input === TABLE_OF_DAYS ? '(format parquet, partition_by day)' : ''
    await firstRow(`${events}; copy events to ${quotedString(path)} ${layout}`)
    return path
  }

  async #writeJson(rows: number, record: (line: number, random: () => number) => object): Promise<string> {
    const file = await BenchRows.write(rows, (line, random) => JSON.stringify(record(line, random)))
    return this.#files.use(file).path
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#files.disposeAsync()
  }
}

/** The answer of a job that saves files: their number of rows, and a checksum of all values in any order of rows. */
export async function savedAnswer({ job, shape, output }: PlacedOrder): Promise<number[]> {
  const format = RECORD_JOBS[job].saves
  const names = (await readdir(output)).filter(name => name.endsWith(`.${format}`))
  const paths = `[${names.map(name => quotedString(join(output, name))).join(', ')}]`
  const files =
    format === 'csv' ? `read_csv(${paths}, header = true, all_varchar = true)` : `read_parquet(${paths})`
  const rows = castSql(mappedColumns(shape), files)
  return await firstRow(`select count(*), sum(hash(saved)) % 1000000007 from (${rows}) saved`)
}

/** Runs statements in a new DuckDB, and gives the first row of the last. */
export async function firstRow(sql: string): Promise<number[]> {
  const instance = await DuckDBInstance.create()
  using open = new DisposableStack()
  open.defer(() => instance.closeSync())
  const connection = open.adopt(await instance.connect(), each => each.closeSync())
  return (await connection.runAndReadAll(sql)).getRows()[0]!.map(Number)
}
