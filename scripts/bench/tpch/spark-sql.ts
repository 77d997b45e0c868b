import { execFile, spawnSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { z } from 'zod'
import { PYTHON } from '../peers/other-engine.ts'
import { TABLES } from './generate.ts'

const SCRIPT = fileURLToPath(new URL('spark-sql.py', import.meta.url))
const run = z.array(z.object({ cpuMs: z.number(), tookMs: z.number(), rows: z.number() }))
const costs = z.object({ first: run, warm: run })

/** What each query costs Spark SQL in one JVM, in a first and a second pass; undefined without PySpark. */
export async function sparkCosts(order: {
  folder: string
  queries: string[]
  cores: number
  memoryMiB: number
}): Promise<z.infer<typeof costs> | undefined> {
  if (spawnSync(PYTHON, ['-c', 'import pyspark'], { stdio: 'ignore' }).status !== 0) {
    console.log(`  ${PYTHON} has no pyspark: not compared`)
    return undefined
  }
  const { stdout } = await promisify(execFile)(
    PYTHON,
    [SCRIPT, JSON.stringify({ ...order, tables: TABLES })],
    { cwd: tmpdir(), maxBuffer: 2 ** 26 },
  )
  return costs.parse(JSON.parse(stdout.trim().split('\n').at(-1)!))
}
