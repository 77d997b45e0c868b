import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { createLocal, ShoalError, type Table } from '../../../src/index.ts'
import { DIALECT_FOLDER } from './dialect-cases.ts'
import { WAYS } from './ways.ts'

/** Runs the cases of `test/fixtures/sql-dialect`, and prints their results as they are recorded. */

export type DialectContext = ReturnType<typeof createLocal>

/** Without `reuse`, a plan does not depend on the cases before it. */
const DISTRIBUTING = { ...WAYS['by key'], parts: 2, reuse: false }
/** Further digits depend on the order of a sum, and on the platform's math library. */
const SIGNIFICANT_DIGITS = 12
const ENDS_WITH_ORDER_BY = /order by [^()]*$/

export async function openDialectTables(): Promise<DialectContext> {
  const read = (name: string): string => readFileSync(join(DIALECT_FOLDER, 'data', name), 'utf8')
  const names = readdirSync(join(DIALECT_FOLDER, 'data'))
  const files = Object.fromEntries(names.map(name => [`/${name}`, read(name)]))
  const local = createLocal({ files, onWarning: () => {} })
  await local.execute(read('tables.sql'))
  local.registerTable('sales', '/sales')
  local.registerTable('shops', '/shops.csv')
  local.registerTable('events', '/events.jsonl')
  return local
}

export async function resultOf(local: DialectContext, sql: string): Promise<string[]> {
  const lines: string[] = []
  try {
    const { table } = await local.execute(sql, {
      tuning: DISTRIBUTING,
      dates: 'string',
      decimals: 'string',
      ...optionsIn(sql),
      onResult: ({ command, rowCounts }) => {
        if (rowCounts !== undefined) lines.push(`${command} ${printed(rowCounts)}`)
      },
    })
    if (table === undefined) throw new Error(`a case must end with a query: ${sql}`)
    lines.push(...(await columnLines(table, ENDS_WITH_ORDER_BY.test(sql))))
    return [await distributionOf(table), ...lines]
  } catch (error) {
    if (error instanceof ShoalError && sql.startsWith('-- fails')) return [error.code, ...lines]
    throw error
  }
}

function optionsIn(sql: string): object {
  return JSON.parse(/^-- options: (.*)$/m.exec(sql)?.[1] ?? '{}')
}

async function columnLines(table: Table, isOrdered: boolean): Promise<string[]> {
  const rows = await table.collect()
  const columns = await table.columns()
  const cells = rows.map(row => columns.map(({ name }) => printed(row[name])))
  if (!isOrdered) cells.sort((left, right) => (left.join() < right.join() ? -1 : 1))
  return columns.map(({ name, type }, at) => {
    const values = cells.map(row => row[at]).join(' | ')
    return `${name.replaceAll('\n', '\\n')} :: ${type} = ${values || 'no rows'}`
  })
}

async function distributionOf(table: Table): Promise<string> {
  const steps = await table.steps()
  if (steps.every(({ how }) => how === 'whole')) return 'one task'
  return steps.some(({ how }) => how === 'whole') ? 'partly distributed' : 'distributed'
}

function printed(value: unknown): string {
  if (typeof value === 'number' && !Number.isInteger(value))
    return String(Number(value.toPrecision(SIGNIFICANT_DIGITS)))
  if (value instanceof Uint8Array) return `<${Buffer.from(value).toString('hex')}>`
  if (value instanceof Date) return value.toISOString()
  if (Array.isArray(value)) return `[${value.map(printed).join(', ')}]`
  if (typeof value !== 'object' || value === null) return inspect(value, { breakLength: Infinity })
  const fields = Object.entries(value).map(([key, field]) => `${key}: ${printed(field)}`)
  return `{${fields.join(', ')}}`
}
