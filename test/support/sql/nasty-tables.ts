import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Judge } from '../../../scripts/bench/tpch/judge.ts'
import { tempFolder } from '../temp-folder.ts'
import { Dice } from './dice.ts'

/**
 * Edge-case values. Each kind has few, so that keys collide in joins and groups. Sums of the doubles are exact in any
 * order.
 */
export const VALUES = {
  small: ['0', '1', '2', '3', '-1', '7'],
  long: ['0', '1', '9007199254740992', '9007199254740993', '9223372036854775807', '-9223372036854775808'],
  double: ['0', '-0.0', 'nan', 'inf', '-inf', '1', '0.5', '-2.25'].map(text => `'${text}'::double`),
  decimal: ['0.00', '1.00', '1.50', '-0.01', '99999.99'],
  text: [`''`, `'a'`, `'A'`, `'a '`, `'it''s'`, `'NULL'`, `'é🐟'`],
  date: ['1970-01-01', '1969-12-31', '2024-02-29', '9999-12-31'].map(text => `date '${text}'`),
  flag: ['true', 'false'],
}
export type Kind = keyof typeof VALUES

/**
 * The tables share column names, sometimes with different types. The first column, `id`, is non-decreasing and never
 * NULL.
 */
export const SCHEMAS: Record<string, [name: string, kind: Kind, type: string][]> = {
  t: [
    ['id', 'small', 'integer'],
    ['k', 'small', 'integer'],
    ['big', 'long', 'bigint'],
    ['x', 'double', 'double'],
    ['m', 'decimal', 'decimal(9, 2)'],
    ['s', 'text', 'varchar'],
    ['ok', 'flag', 'boolean'],
  ],
  u: [
    ['id', 'small', 'integer'],
    ['k', 'small', 'integer'],
    ['n', 'small', 'smallint'],
    ['x', 'double', 'double'],
    ['s', 'text', 'varchar'],
    ['d', 'date', 'date'],
  ],
  v: [
    ['id', 'small', 'bigint'],
    ['K', 'small', 'bigint'],
    ['big', 'long', 'bigint'],
    ['m', 'decimal', 'decimal(20, 4)'],
    ['"a ""b"".c"', 'text', 'varchar'],
    ['d', 'date', 'date'],
  ],
}

/** No rows of a table, although its statistics promise some. */
export function emptied(table: string): string {
  return `(from ${table} where hash(id) = 1)`
}

/**
 * Creates random tables of edge-case values in the reference DuckDB.
 * @param copies How often each row is repeated, by table.
 * @returns the same rows as Parquet files `/TABLE/N.parquet`, some of them empty
 */
export async function nastyTables(
  judge: Judge,
  seed: number,
  copies: Partial<Record<string, number>> = {},
): Promise<Record<string, Uint8Array>> {
  const dice = new Dice(seed)
  await using folder = await tempFolder('nasty')
  const scratch = join(folder.path, 'part.parquet')
  const files: Record<string, Uint8Array> = {}
  for (const [table, columns] of Object.entries(SCHEMAS)) {
    await judge.run(
      `create or replace table ${table} (${columns.map(([name, , type]) => `${name} ${type}`).join(', ')})`,
    )
    let id = dice.between(-2, 2)
    let rowCount = 0
    for (const file of dice.several(2, 4, at => `/${table}/${at}.parquet`)) {
      const nullShare = dice.one(0, 0.2, 0.2, 0.2, 0.9)
      const rows = dice
        .several(0, 8, at => {
          // Aggregates and top-Ns start from the first row, so NULLs matter most there.
          const share = at === 0 && nullShare > 0 ? Math.max(nullShare, 0.5) : nullShare
          id += dice.one(0, 1, 1, 2)
          const values = columns
            .slice(1)
            .map(([, kind]) => (dice.chance(share) ? 'null' : dice.one(...VALUES[kind])))
          return `(${id}, ${values.join(', ')})`
        })
        .flatMap(row => Array.from({ length: copies[table] ?? 1 }, () => row))
      if (rows.length > 0) await judge.run(`insert into ${table} values ${rows.join(', ')}`)
      await judge.run(`copy (from ${table} offset ${rowCount}) to $1 (format parquet)`, [scratch])
      rowCount += rows.length
      files[file] = await readFile(scratch)
    }
  }
  return files
}
