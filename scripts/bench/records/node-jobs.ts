/**
 * The jobs as a programmer writes them for one thread, with hyparquet for Parquet. The process reads an order from each
 * line of its input, and prints a line with the answer.
 */
import { mkdirSync, openSync, closeSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { asyncBufferFromFile, parquetMetadataAsync, parquetReadObjects } from 'hyparquet'
import { compressors } from 'hyparquet-compressors'
import { parquetWriteFile, type ColumnSource } from 'hyparquet-writer'
import { linesOf } from '../support/bench-rows.ts'
import { historyWeight, sortedRun, weight, withGross, type PlacedOrder, type RecordJobName } from './jobs.ts'
import { mappedColumns, SHAPES, type Customer, type Event } from './shapes.ts'

const ROWS_PER_PARQUET_FILE = 100_000

async function eachRecord<T = Event>(path: string, visit: (record: T) => unknown): Promise<void> {
  for await (const lines of linesOf(path)) for (const line of lines) visit(JSON.parse(line))
}

const JOBS: Partial<Record<RecordJobName, (order: PlacedOrder) => Promise<number | void>>> = {
  async 'json-parquet'({ shape, inputs, output }) {
    mkdirSync(output)
    const columns = Object.entries(mappedColumns(shape))
    let rows: Record<string, unknown>[] = []
    let files = 0
    const flush = (): void => {
      const columnData = columns.map(([name, type]): ColumnSource => ({
        name,
        data: rows.map(row => row[name] ?? null),
        type: typeof type !== 'string' ? 'JSON' : type === 'VARCHAR' ? 'STRING' : 'DOUBLE',
      }))
      parquetWriteFile({ filename: join(output, `part-${files++}.parquet`), columnData })
      rows = []
    }
    await eachRecord(inputs[0], event => {
      if (rows.push(withGross(event)) === ROWS_PER_PARQUET_FILE) flush()
    })
    if (rows.length > 0) flush()
  },

  async 'parquet-objects'({ inputs }) {
    const file = await asyncBufferFromFile(inputs[0])
    const metadata = await parquetMetadataAsync(file)
    let rowStart = 0
    let sum = 0
    for (const group of metadata.row_groups) {
      const rowEnd = rowStart + Number(group.num_rows)
      for (const row of await parquetReadObjects({ file, metadata, compressors, rowStart, rowEnd }))
        sum += weight(row)
      rowStart = rowEnd
    }
    return sum
  },

  async group({ inputs }) {
    const histories = new Map<string, Event[]>()
    await eachRecord(inputs[0], event => {
      const history = histories.get(event.customer)
      if (history === undefined) histories.set(event.customer, [event])
      else history.push(event)
    })
    return histories.values().reduce((sum, history) => sum + historyWeight(history), 0)
  },

  async deduplicate({ inputs }) {
    const seen = new Set<string>()
    let sum = 0
    await eachRecord(inputs[0], event => {
      if (seen.has(event.id)) return
      seen.add(event.id)
      sum += weight(event)
    })
    return sum
  },

  async join({ inputs }) {
    const customers = new Map<string, Customer>()
    await eachRecord<Customer>(inputs[1]!, row => customers.set(row.customer, row))
    let sum = 0
    await eachRecord(inputs[0], event => {
      const { tier, name } = customers.get(event.customer)!
      sum += weight(event) * tier + name.length
    })
    return sum
  },

  async sort({ inputs }) {
    const events: Event[] = []
    await eachRecord(inputs[0], event => events.push(event))
    return sortedRun(events.sort((a, b) => a.created - b.created)).byRank
  },

  async 'array-keys'({ inputs }) {
    const totals = new Map<string, number>()
    await eachRecord(inputs[0], ({ customer, kind, amount }) => {
      const key = `${customer}\t${kind}`
      totals.set(key, (totals.get(key) ?? 0) + Math.floor(amount))
    })
    return totals.values().reduce((sum, total) => sum + (total % 1_000), 0)
  },

  /** No value of the benchmark needs quotes, and this reader and the writer below rely on it. */
  async 'csv-in'({ shape, inputs }) {
    const columns = Object.entries(SHAPES[shape].columns)
    const blank: Record<string, unknown> = Object.fromEntries(columns.map(([name]) => [name, null]))
    let isHeader = true
    let sum = 0
    for await (const lines of linesOf(inputs[0])) {
      for (const line of lines) {
        if (isHeader) {
          isHeader = false
          continue
        }
        const values = line.split(',')
        const row = { ...blank }
        columns.forEach(([name, type], at) => {
          if (values[at] !== '') row[name] = type === 'VARCHAR' ? values[at] : Number(values[at])
        })
        sum += weight(row)
      }
    }
    return sum
  },

  async 'csv-out'({ shape, inputs, output }) {
    mkdirSync(output)
    using open = new DisposableStack()
    const file = open.adopt(openSync(join(output, 'part-0.csv'), 'w'), closeSync)
    const names = Object.keys(mappedColumns(shape))
    writeFileSync(file, `${names.join(',')}\n`)
    for await (const lines of linesOf(inputs[0])) {
      const rows = lines.map((line): Record<string, unknown> => withGross(JSON.parse(line)))
      writeFileSync(file, rows.map(row => `${names.map(name => row[name]).join(',')}\n`).join(''))
    }
  },

  async 'filter-sum'({ inputs }) {
    let sum = 0
    await eachRecord(inputs[0], ({ kind, amount }) => {
      if (kind === 'purchase') sum += amount
    })
    return sum
  },
}

console.log(JSON.stringify(process.versions.node))
for await (const line of createInterface(process.stdin)) {
  const order: PlacedOrder = JSON.parse(line)
  const answer = await JOBS[order.job]!(order)
  console.log(JSON.stringify(answer === undefined ? [] : [answer]))
}
