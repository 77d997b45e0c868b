/** The process of a `SqlClient`. It may run on an older Node, and must not load this checkout's DuckDB. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Shoal from '../../../src/node/index.ts'
import { serve } from '../machines/host-process.ts'
import { SHOAL_JOBS, type ShoalOrder } from '../records/shoal-jobs.ts'
import { bestItems } from '../sql/best-items.ts'
import { answerOf } from '../tpch/judge.ts'
import { NO_REUSE } from './job.ts'

const [program, directory] = process.argv.slice(2)
assert(program !== undefined && directory !== undefined)
const { attach, MESH_DIRECTORY, MeshDirectory }: typeof Shoal = await import(
  new URL('../src/node/index.ts', pathToFileURL(program)).href
)
const local = new MeshDirectory(join(directory, MESH_DIRECTORY))
const warnings = new Set<string>()
let mesh: Shoal.Mesh

const STEPS = {
  /** Begins a new program, which finds no map outputs of the one before. */
  async attach(options: { optimize?: boolean } = {}) {
    await mesh?.close()
    mesh = await attach({
      ...options,
      peers: (await local.peers()).flatMap(({ addresses }) => addresses),
      meshKey: await local.meshKey(),
      onWarning: text => warnings.add(text),
    })
  },
  warnings: () => [...warnings],
  registerTable: (name: string, path: string) => void mesh.registerTable(name, path),
  execute: async (sql: string) => void (await mesh.execute(sql)),
  saveAsParquet: async (table: string, path: string) => void (await mesh.table(table).saveAsParquet(path)),
  collect: (sql: string) => mesh.sql(sql).collect(),
  collectTuned: async (sql: string, tuning: object) => void (await mesh.sql(sql, { tuning }).collect()),
  async countTasks(sql: string, tuning: object) {
    const steps = await mesh.sql(sql, { tuning }).steps({ analyze: true })
    return steps.reduce((sum, { parts }) => sum + parts, 0)
  },
  /** The rows as text, computed without anything that an earlier query has left. */
  answer: (sql: string) => answerOf(mesh.sql(sql, { ...NO_REUSE, asText: true })),
  recordJob: (order: ShoalOrder) => SHOAL_JOBS[order.job](mesh, order),
  /** The RDD gets only the columns that it needs. */
  bestItemsThroughRdd() {
    const items = mesh
      .sql<{ url: string; cents: number }>('select url, cents from events', NO_REUSE)
      .map(({ url, cents }) => ({ item: url.split('?')[0], cents }))
    return mesh.sql(bestItems('items'), { ...NO_REUSE, tables: { items } }).collect()
  },
}

export type Steps = typeof STEPS

serve(async ({ step, args }: { step: keyof Steps; args: unknown[] }) => ({
  result: await Reflect.apply(STEPS[step], undefined, args),
}))
