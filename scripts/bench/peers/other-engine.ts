import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { mkdtempDisposable, readdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { z } from 'zod'
import { checksumOf, JOB_TIMEOUT_MS, measured, type Contender, type Engine, type Turn } from './engine.ts'
import { NODE } from './report.ts'

/** `id` is the name in `--engines` and in engines.py. */
export const PYTHON_ENGINES = [
  { id: 'duckdb', name: 'DuckDB', module: 'duckdb' },
  { id: 'polars', name: 'Polars', module: 'polars' },
  { id: 'spark-sql', name: 'Spark SQL', module: 'pyspark' },
  { id: 'spark-rdd', name: 'PySpark RDD', module: 'pyspark' },
] as const
export const PYTHON = process.env['SHOAL_BENCH_PYTHON'] ?? 'python3'
const PROBE_TIMEOUT_MS = 30_000

export const plainNode: Contender = {
  name: NODE,
  start: () => start(NODE, process.execPath, [join(import.meta.dirname, 'node-jobs.ts')]),
}

export function pythonEngines(ids: readonly string[], threads: number): Contender[] {
  return installedEngines(ids, threads).map(({ name, args }) => ({
    name,
    start: () => start(name, PYTHON, args),
  }))
}

/** Those of the chosen engines that are installed, with the arguments of Python that start them. */
export function installedEngines(
  ids: readonly string[],
  threads: number,
): { name: string; args: string[]; isSpark: boolean }[] {
  return PYTHON_ENGINES.filter(({ id }) => ids.includes(id)).flatMap(({ id, name, module }) => {
    const isSpark = module === 'pyspark'
    if (!hasModule(module)) {
      console.log(
        `  ${name} is not compared: ${PYTHON} has no ${module} (SHOAL_BENCH_PYTHON names another Python)`,
      )
      return []
    }
    if (isSpark && !succeeds('java', '-version')) {
      console.log(`  ${name} is not compared: java is not installed`)
      return []
    }
    const args = [join(import.meta.dirname, 'engines.py'), id, String(threads)]
    return [{ name, args, isSpark }]
  })
}

export function hasModule(module: string): boolean {
  return succeeds(PYTHON, '-c', `import importlib.util as u; exit(u.find_spec('${module}') is None)`)
}

function succeeds(program: string, ...args: string[]): boolean {
  return spawnSync(program, args, { timeout: PROBE_TIMEOUT_MS }).status === 0
}

async function start(name: string, program: string, args: string[]): Promise<Engine> {
  const child = await startProcess(name, program, args)
  return {
    name: child.name,
    async run(order) {
      await using outputs = await mkdtempDisposable(join(tmpdir(), 'shoal-bench-output-'))
      const output = join(outputs.path, order.output)
      const turn = await child.ask({ ...order, output })
      if (order.job !== 'sort') return turn
      const paths = (await readdir(output)).map(file => join(output, file))
      return { ...turn, answer: await checksumOf(paths, createReadStream) }
    },
    [Symbol.asyncDispose]: () => child[Symbol.asyncDispose](),
  }
}

export interface EngineProcess extends AsyncDisposable {
  /** With its version. */
  name: string
  ask(order: object): Promise<Turn>
}

/** Starts a process that prints its version, and then answers each order with a line. */
export async function startProcess(name: string, program: string, args: string[]): Promise<EngineProcess> {
  const folder = await mkdtempDisposable(join(tmpdir(), 'shoal-bench-engine-'))
  const child = spawn(program, args, { cwd: folder.path, stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(child, 'exit')
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  async function next(): Promise<unknown> {
    using _deadline = setTimeout(() => child.kill(), JOB_TIMEOUT_MS)
    const line = await lines.next()
    if (line.done === true) throw new Error(`${name} has ended without an answer`)
    return JSON.parse(line.value)
  }
  const version = String(await next())
  return {
    name: `${name} ${version}`,
    ask: order =>
      measured([child.pid!], async () => {
        child.stdin.write(`${JSON.stringify(order)}\n`)
        return z.array(z.number()).parse(await next())
      }),
    async [Symbol.asyncDispose]() {
      child.kill()
      await ended
      await folder.remove()
    },
  }
}
