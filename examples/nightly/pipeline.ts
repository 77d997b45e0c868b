import { count, lit, when, type RDD, type ShoalContext } from 'shoal'
import type { Customer } from './database.ts'
import { parseLine, type LogLine } from './log-line.ts'

export const REPORT = '/reports/usage.csv'

export interface NightlyOptions {
  /** The folders of `/logs` to load, such as `2027-01-04`. */
  days: string[]
  /** The same for all attempts of one run. */
  runId: string
  /** Is called in tasks. */
  findCustomers: (ids: number[]) => Promise<Customer[]>
  log: (message: string) => void
}

/** A restarted run begins here again, so every step is idempotent. */
export async function nightly(mesh: ShoalContext, options: NightlyOptions): Promise<void> {
  const { days, runId, findCustomers, log } = options
  await mesh.execute(`
    create table if not exists usage (
      day date not null, customer_id integer not null, name varchar, plan varchar,
      requests bigint not null, errors bigint not null, bytes bigint not null
    )`)

  for (const day of days) {
    const lines = mesh.textFile(`/logs/${day}`).map(parseLine)
    const { rowCount, skipped } = await saveRejected(lines, day, runId)
    log(`${day}: ${skipped ? 'the rejected lines are saved already' : `rejected ${rowCount} lines`}`)
    log(`${day}: merged ${await mergeUsage(mesh, usageOf(lines, day, findCustomers))} rows`)
  }

  await mesh.execute('optimize usage')
  log('optimized usage')

  // The file is replaced atomically: readers see the previous report until this one is complete.
  const report = mesh.read.table('usage').orderBy('day', 'customer_id').rdd.bytes('csv')
  await mesh.fs.put(REPORT, report, { overwrite: true, parents: true })
  log(`exported ${REPORT}`)
}

/** An append is not idempotent by itself. The table records `txnAppId`, and skips a save that repeats it. */
async function saveRejected(lines: RDD<LogLine>, day: string, runId: string) {
  return await lines
    .flatMap(parsed => ('reason' in parsed ? [{ run: runId, day, ...parsed }] : []))
    .saveAsTable('rejected_lines', {
      mode: 'append',
      columns: { run: 'VARCHAR', day: 'DATE', line: 'VARCHAR', reason: 'VARCHAR' },
      txnAppId: `${runId} ${day}`,
      txnVersion: 0,
    })
}

/** Sums before it joins, so the database is asked once for each customer. An unknown customer has no name or plan. */
function usageOf(lines: RDD<LogLine>, day: string, findCustomers: NightlyOptions['findCustomers']) {
  const totals = lines
    .flatMap(parsed => ('request' in parsed ? [parsed.request] : []))
    .toDF({ columns: { customerId: 'INTEGER', status: 'INTEGER', bytes: 'BIGINT' } })
    .rename({ customerId: 'customer_id' })
    .groupBy('customer_id')
    .agg(e => ({ requests: count(), errors: when(e.status.ge(500), 1).count(), bytes: e.bytes.sum() }))
  const customers = totals
    .dropNulls('customer_id')
    .rdd.mapBatches(rows => findCustomers(rows.map(row => row.customer_id)), { batchSize: 500, retries: 3 })
    .toDF({ columns: { id: 'INTEGER', name: 'VARCHAR', plan: 'VARCHAR' } })
    .rename({ id: 'customer_id' })
  return totals.join(customers, 'customer_id', 'left').withColumns(() => ({ day: lit(day).cast('DATE') }))
}

/** Sets the totals instead of adding to them, so a second merge changes only what late logs have changed. */
async function mergeUsage(mesh: ShoalContext, totals: ReturnType<typeof usageOf>): Promise<number> {
  const { rowCount = 0 } = await mesh.execute(
    `merge into usage old using totals new using (day, customer_id)
       when matched and (old.requests, old.errors, old.bytes) <> (new.requests, new.errors, new.bytes) then update set *
       when not matched then insert *`,
    { tables: { totals } },
  )
  return rowCount
}
