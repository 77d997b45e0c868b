import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Pair, RDD } from '../../../src/index.ts'
import { startPostgres } from '../../../test/support/postgres-server.ts'
import { fresh, from, kept, type Input } from './case.ts'
import { many, times } from './file-inputs.ts'
import type { Lab } from './lab.ts'

interface Sale {
  id: number
  shop: string
  amount: number
  note: string
}

const PARTITIONS = 6

function sale(id: number): Sale {
  const mixed = Math.imul(id, 0x9e3779b1) >>> 0
  return {
    id,
    shop: `shop ${mixed % 997}`,
    amount: (mixed % 100_000) / 100,
    note: mixed.toString(36).repeat(3),
  }
}

/** Distinct numbers in no order. */
function scattered(count: number, { mesh }: Lab): RDD<number> {
  return mesh.range(0, count, 1, PARTITIONS).map(index => Math.imul(index, 0x9e3779b1) >>> 0)
}

export const numberCount: Input<number> = fresh(300_000, 'numbers', count => count)
export const numbers: Input<RDD<number>> = from(numberCount, scattered)
export const distinctNumbers: Input<RDD<number>> = fresh(20_000, 'distinct numbers', scattered)
export const pairs: Input<RDD<Pair<string, number>>> = fresh(20_000, 'keys', (count, lab) =>
  scattered(count, lab).map((value): Pair<string, number> => [`key ${value}`, value]),
)
export const partitions: Input<RDD<number>> = fresh(50, 'partitions', (count, { mesh }) =>
  mesh.range(0, 10 * count, 1, count),
)

export const rowCount: Input<number> = fresh(20_000, 'rows', count => count)
export const array: Input<Sale[]> = from(rowCount, count => times(count, sale))
export const rows: Input<RDD<Sale>> = from(rowCount, (count, { mesh }) =>
  mesh.range(0, count, 1, PARTITIONS).map(sale),
)
export const fewRows: Input<Sale[]> = fresh(500, 'rows', count => times(count, sale))
/** Each value of `part` becomes a directory of a partitioned save. */
export const parts: Input<RDD<Sale & { part: number }>> = fresh(20, 'directories', (count, { mesh }) =>
  mesh.range(0, 10 * count, 1, 1).map(id => ({ ...sale(id), part: id % count })),
)
export const namedContents: Input<RDD<Pair<string, string>>> = fresh(50, 'files', (count, { mesh }) =>
  mesh.range(0, count, 1, PARTITIONS).map((id): Pair<string, string> => [`f${id}`, `text ${id}`]),
)
export const wideRows: Input<RDD<Record<string, number>>> = fresh(100, 'columns', (count, { mesh }) =>
  mesh
    .range(0, 100, 1, 2)
    .map(id => Object.fromEntries(Array.from({ length: count }, (_, at) => [`c${at}`, id * at]))),
)

export type Save = 'saveAsCsv' | 'saveAsJsonLines' | 'saveAsObjectFile' | 'saveAsParquet'

function saved<Row>(source: Input<RDD<Row>>, save: Save): Input<string> {
  return kept(
    from(source, async (rdd, lab) => {
      const path = `/${lab.name()}`
      await rdd[save](path)
      return path
    }),
  )
}

export const csv: Input<string> = saved(rows, 'saveAsCsv')
export const json: Input<string> = saved(rows, 'saveAsJsonLines')
export const objects: Input<string> = saved(rows, 'saveAsObjectFile')
export const parquet: Input<string> = saved(rows, 'saveAsParquet')
export const wideCsv: Input<string> = saved(wideRows, 'saveAsCsv')
export const wideJson: Input<string> = saved(wideRows, 'saveAsJsonLines')
export const wideParquet: Input<string> = saved(wideRows, 'saveAsParquet')
const rowsInFiles = fresh(30, 'files', (count, { mesh }) => mesh.range(0, 10 * count, 1, count).map(sale))
export const csvFiles: Input<string> = saved(rowsInFiles, 'saveAsCsv')
export const parquetFiles: Input<string> = saved(rowsInFiles, 'saveAsParquet')

function stored<Row extends object>(source: Input<RDD<Row>>, name: string): Input<string> {
  return kept(from(source, async rdd => (await rdd.saveAsTable(name), name)))
}

export const table: Input<string> = stored(rows, 'sales')
export const wideTable: Input<string> = stored(wideRows, 'wide')
export const emptyTable: Input<string> = fresh(0, '', async (_, lab) => {
  const name = lab.name()
  await lab.mesh.execute(`create table ${name} (id bigint, shop text, amount double, note text)`)
  return droppedLater(name, lab)
})
export const tableToChange: Input<string> = from(table, async (source, lab) => {
  const name = lab.name()
  await lab.mesh.execute(`create table ${name} as from ${source}`)
  return droppedLater(name, lab)
})

export function droppedLater(name: string, lab: Lab): string {
  lab.round.defer(async () => void (await lab.mesh.execute(`drop table if exists ${name}`)))
  return name
}

export const commits: Input<string> = kept(
  fresh(5, 'commits', async (count, { mesh }) => {
    await mesh.execute('create table commits (id bigint)')
    for (let id = 0; id < count; id++) await mesh.execute(`insert into commits values (${id})`)
    return 'commits'
  }),
)
export const tables: Input<void> = kept(
  fresh(10, 'tables', (count, { mesh }) =>
    many(count, id => mesh.execute(`create table table_${id} (id bigint, note text)`)),
  ),
)

export const script: Input<string> = fresh(20, 'statements', count =>
  times(count, id => `select ${id} as id`).join(';\n'),
)

export async function localText(name: string, text: string, lab: Lab): Promise<string> {
  const path = join(await lab.folder(), name)
  await writeFile(path, text)
  return path
}

/** Resolves to the URL of a server with the tables `sales` and, without rows, `written`. */
export const postgres: Input<string> = kept(
  from(rowCount, async (count, lab) => {
    const { url, client } = await startPostgres(lab.resources)
    await client.query(`
      create table sales (id bigint primary key, shop text, amount float8, note text);
      create table written (like sales);
      insert into sales select i, 'shop ' || i % 997, i / 7.0, md5(i::text) from generate_series(1, ${count}) i`)
    return url
  }),
)
