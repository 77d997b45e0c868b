/**
 * The jobs as a programmer writes them for one thread, with hyparquet for Parquet. The process reads an order from each
 * line of its input, and prints a line with the answer.
 */
import { mkdirSync, openSync, closeSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { asyncBufferFromFile, parquetMetadataAsync, parquetReadObjects } from 'hyparquet'
import { compressors } from 'hyparquet-compressors'
import { parquetWriteFile, type ColumnSource } from 'hyparquet-writer'
import { linesOf } from '../support/bench-rows.ts'
import {
  CHOSEN_DAY,
  historyWeight,
  rankedAmounts,
  sortedRun,
  weight,
  withGross,
  type PlacedOrder,
  type RecordJobName,
} from './jobs.ts'
import { mappedColumns, SHAPES, type Customer, type Event } from './shapes.ts'

const ROWS_PER_PARQUET_FILE = 100_000

async function eachRecord<T = Event>(path: string, visit: (record: T) => unknown): Promise<void> {
  for await (const lines of linesOf(path)) for (const line of lines) visit(JSON.parse(line))
}

/** @param columns All, if absent. */
async function eachParquetRow(
  path: string,
  columns: string[] | undefined,
  visit: (event: Event) => unknown,
): Promise<void> {
  const file = await asyncBufferFromFile(path)
  const metadata = await parquetMetadataAsync(file)
  let rowStart = 0
  for (const group of metadata.row_groups) {
    const rowEnd = rowStart + Number(group.num_rows)
    const rows = await parquetReadObjects({
      file,
      metadata,
      compressors,
      rowStart,
      rowEnd,
      ...(columns && { columns }),
    })
    // hyparquet reads BIGINT as bigint, which a comparator cannot return.
    if (columns?.includes('created')) for (const row of rows) row['created'] = Number(row['created'])
    for (const row of rows) visit(row as Event)
    rowStart = rowEnd
  }
}

async function purchases(path: string): Promise<number> {
  let sum = 0
  await eachParquetRow(path, ['kind', 'amount'], ({ kind, amount }) => {
    if (kind === 'purchase') sum += Math.floor(amount)
  })
  return sum
}

type Version = Pick<Event, 'id' | 'created' | 'amount'>

async function latestAmounts(read: (visit: (event: Version) => void) => Promise<void>): Promise<number> {
  const latest = new Map<string, Omit<Version, 'id'>>()
  await read(({ id, created, amount }) => {
    if (created > (latest.get(id)?.created ?? -1)) latest.set(id, { created, amount })
  })
  return latest.values().reduce((sum, { amount }) => sum + Math.floor(amount), 0)
}

/** The wide programs choose their columns and days by hand. */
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
    let sum = 0
    await eachParquetRow(inputs[0], undefined, row => (sum += weight(row)))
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

  'wide-sum': ({ inputs }) => purchases(inputs[0]),

  async 'wide-distinct'({ inputs }) {
    const customers = new Set<string>()
    await eachParquetRow(inputs[0], ['customer', 'amount'], event => {
      if (withGross(event).gross > 1_000) customers.add(event.customer)
    })
    return customers.size
  },

  'wide-latest': ({ inputs }) =>
    latestAmounts(visit => eachParquetRow(inputs[0], ['id', 'created', 'amount'], visit)),

  async 'wide-join'({ inputs }) {
    const tiers = new Map<string, number>()
    await eachRecord<Customer>(inputs[1]!, ({ customer, tier }) => tiers.set(customer, tier))
    let sum = 0
    await eachParquetRow(inputs[0], ['customer', 'amount'], ({ customer, amount }) => {
      sum += Math.floor(amount) * tiers.get(customer)!
    })
    return sum
  },

  async 'wide-group'({ inputs }) {
    const events: Event[] = []
    await eachParquetRow(inputs[0], ['customer', 'created', 'amount'], event => events.push(event))
    const histories = Map.groupBy(events, ({ customer }) => customer)
    return histories.values().reduce((sum, history) => sum + rankedAmounts(history), 0)
  },

  async 'wide-day'({ inputs }) {
    const folder = join(inputs[0], `day=${CHOSEN_DAY}`)
    let sum = 0
    for (const name of readdirSync(folder)) sum += await purchases(join(folder, name))
    return sum
  },

  'wide-csv': ({ shape, inputs }) =>
    latestAmounts(async visit => {
      const names = Object.keys(SHAPES[shape].columns)
      const [id, created, amount] = [names.indexOf('id'), names.indexOf('created'), names.indexOf('amount')]
      for await (const lines of linesOf(inputs[0])) {
        for (const line of lines) {
          const values = line.split(',', amount + 1)
          if (values[id] !== 'id')
            visit({ id: values[id]!, created: Number(values[created]), amount: Number(values[amount]) })
        }
      }
    }),

  'wide-json': ({ inputs }) => latestAmounts(visit => eachRecord(inputs[0], visit)),
}

console.log(JSON.stringify(process.versions.node))
for await (const line of createInterface(process.stdin)) {
  const order: PlacedOrder = JSON.parse(line)
  const answer = await JOBS[order.job]!(order)
  console.log(JSON.stringify(answer === undefined ? [] : [answer]))
}
