import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { copyFile, cp } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import { linesOf } from '../support/bench-rows.ts'
import { from, kept, on, type Cases } from './case.ts'
import { localFile, localSmallFiles } from './file-inputs.ts'
import { drain } from './lab.ts'
import { array, numberCount, parquet } from './row-inputs.ts'

/** A database with the view `sales`, over local Parquet files. */
const duckDb = kept(
  from(parquet, async (path, lab) => {
    const local = join(await lab.folder(), 'sales')
    await lab.fs.downloadTree(path, local)
    const instance = lab.resources.adopt(await DuckDBInstance.create(), each => each.closeSync())
    const connection = lab.resources.adopt(await instance.connect(), each => each.closeSync())
    await connection.run(`create view sales as from '${local}/*.parquet'`)
    return connection
  }),
)

/** The same work in one process, without replicas. */
export const BASELINES: Cases = {
  'Node: copy a file': on(localFile, (path, lab) => copyFile(path, lab.local())),
  'Node: copy files': on(localSmallFiles, (path, lab) => cp(path, lab.local(), { recursive: true })),
  'Node: read a file': on(localFile, path => drain(createReadStream(path))),
  'Node: hash a file': on(localFile, path => pipeline(createReadStream(path), createHash('sha256'))),
  'Node: parse JSON lines': on(localFile, async path => {
    for await (const lines of linesOf(path)) for (const line of lines) JSON.parse(line)
  }),
  'Node: clone rows': on(array, rows => structuredClone(rows)),
  'Node: add numbers': on(numberCount, count => {
    let sum = 0
    for (let index = 0; index < count; index++) sum += Math.imul(index, 0x9e3779b1) >>> 0
    return sum
  }),
  'DuckDB: rows as objects': on(duckDb, async db => (await db.runAndReadAll('from sales')).getRowObjectsJS()),
  'DuckDB: write CSV': on(duckDb, (db, lab) => db.run(`copy sales to '${lab.local()}' (format csv)`)),
  'DuckDB: write Parquet': on(duckDb, (db, lab) => db.run(`copy sales to '${lab.local()}' (format parquet)`)),
}
