import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  checkpointName,
  commitName,
  LAST_CHECKPOINT,
  LOG_FOLDER,
} from '../../../src/sql/delta/log/log-files.ts'
import {
  checkpointOf,
  commitOf,
  metaData,
  parquetOf,
  PROTOCOL,
} from '../../../test/support/sql/delta-logs.ts'
import { Duck } from '../../../test/support/sql/duckdb.ts'
import { bytesOf } from '../../../test/support/file-bytes.ts'
import { BenchMesh, run } from '../bench-mesh.ts'
import { interleaved, timeMs, type Figures } from '../figures.ts'

/** The time to plan a query over a Delta table of 10,000 commits, against one of 10. Each commit adds a file. */

const COMMITS = { short: 10, long: 10_000 } as const
type TableName = keyof typeof COMMITS
/** As Shoal writes them. The long table has 99 commits behind its last one, which is the worst case. */
const CHECKPOINT_EVERY = 100
const QUERIES = {
  'all files': 'SELECT shop, sum(amount) FROM $table GROUP BY ALL',
  'one file by statistics': 'SELECT shop, amount FROM $table WHERE id = 7',
}
const WARM_ROUNDS = 25
const FIRST_PLAN = fileURLToPath(new URL('first-plan.ts', import.meta.url))

export async function deltaLog(figures: Figures, { rounds }: { rounds: number }): Promise<void> {
  await using duck = await Duck.open()
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, http: false })
  for (const [name, commits] of Object.entries({ ...COMMITS, other: COMMITS.short }))
    await bench.mesh.fs.uploadTree(await writtenTable(duck, commits), `/${name}`)
  const compare = async (
    how: string,
    times: number,
    measure: (sql: string, table: TableName) => Promise<number>,
  ): Promise<void> => {
    for (const [what, text] of Object.entries(QUERIES)) {
      const over = (table: TableName) => (): Promise<number> =>
        measure(text.replace('$table', `'/${table}'`), table)
      const { short, long } = await interleaved(times, { short: over('short'), long: over('long') })
      figures.add({
        name: `plan over 10,000 commits, ${what}, ${how}`,
        value: `${long.toFixed(1)} ms`,
        against: `${short.toFixed(1)} ms for 10`,
        score: long / short,
        target: { atMost: 3 },
      })
    }
  }
  const planMs = (sql: string): Promise<number> => timeMs(() => bench.mesh.sql(sql).explain())
  await compare('in a program that has read the table', WARM_ROUNDS, planMs)
  const lastPlanMs = async (...queries: string[]): Promise<number> =>
    Number(await run([FIRST_PLAN, bench.directory, ...queries]))
  // This includes loading DuckDB, but not starting the process and connecting.
  await compare('as the first query of a program', rounds, sql => lastPlanMs(sql))
  await compare('in a program that has read another table', rounds, (sql, table) =>
    lastPlanMs(sql.replace(`'/${table}'`, `'/other'`), sql),
  )
  const next: Record<TableName, number> = { ...COMMITS }
  // These commits add no file, so that the short table stays small.
  await compare('after a new commit', WARM_ROUNDS, async (sql, table) => {
    const path = `/${table}/${LOG_FOLDER}/${commitName(next[table]++)}`
    await bench.mesh.fs.put(path, bytesOf(commitOf([{ commitInfo: {} }])))
    return await planMs(sql)
  })
}

/** All files have the same row, whatever their statistics say: nothing reads it. @returns Its folder */
async function writtenTable(duck: Duck, commits: number): Promise<string> {
  const folder = duck.newPath('')
  const log = join(folder, LOG_FOLDER)
  mkdirSync(log, { recursive: true })
  const content = await parquetOf(duck, `SELECT 7::BIGINT AS id, 'north' AS shop, 1.5::DOUBLE AS amount`)
  const head = [PROTOCOL, metaData({ id: 'long', shop: 'string', amount: 'double' })]
  const adds = Array.from({ length: commits }, (_, id) => {
    const values = { id, shop: 'north', amount: 1.5 }
    const nullCount = { id: 0, shop: 0, amount: 0 }
    const stats = JSON.stringify({ numRecords: 1, minValues: values, maxValues: values, nullCount })
    const path = `part-${id}.parquet`
    return {
      add: { path, partitionValues: {}, size: content.length, modificationTime: id, dataChange: true, stats },
    }
  })
  for (const [version, action] of adds.entries()) {
    writeFileSync(join(folder, action.add.path), content)
    writeFileSync(join(log, commitName(version)), commitOf(version === 0 ? [...head, action] : [action]))
  }
  const version = Math.floor((commits - 1) / CHECKPOINT_EVERY) * CHECKPOINT_EVERY
  if (version === 0) return folder
  const actions = [...head, ...adds.slice(0, version + 1)]
  writeFileSync(join(log, checkpointName(version)), await checkpointOf(duck, actions))
  writeFileSync(join(log, LAST_CHECKPOINT), JSON.stringify({ version, size: actions.length }))
  return folder
}
