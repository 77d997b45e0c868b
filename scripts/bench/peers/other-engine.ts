import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { mkdtempDisposable, readdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { z } from 'zod'
import { isInstalled } from '../installed.ts'
import { checksumOf, JOB_TIMEOUT_MS, measured, type Engine } from './engine.ts'

export const OTHER_ENGINES = ['duckdb', 'polars', 'pyspark']
const PYTHON = process.env['SHOAL_BENCH_PYTHON'] ?? 'python3'

export function startNode(): Promise<Engine> {
  return start('node', process.execPath, [join(import.meta.dirname, 'node-jobs.ts')])
}

/** Undefined when the engine is not installed. */
export async function startOther(name: string, threads: number): Promise<Engine | undefined> {
  const probe = `import importlib.util as u; exit(u.find_spec('${name}') is None)`
  if (spawnSync(PYTHON, ['-c', probe]).status !== 0) {
    console.log(`  ${PYTHON} has no ${name}: not compared (SHOAL_BENCH_PYTHON names another Python)`)
    return undefined
  }
  if (name === 'pyspark' && !isInstalled('java')) return undefined
  return await start(name, PYTHON, [join(import.meta.dirname, 'engines.py'), name, String(threads)])
}

/** Starts a process that says its version, and then answers each order with a line. */
async function start(name: string, program: string, args: string[]): Promise<Engine> {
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
  console.log(`  ${name} ${String(await next())}`)
  return {
    name,
    async run(order) {
      await using outputs = await mkdtempDisposable(join(folder.path, 'job-'))
      const output = join(outputs.path, order.output)
      const turn = await measured([child.pid!], async () => {
        child.stdin.write(`${JSON.stringify({ ...order, output })}\n`)
        return z.array(z.number()).parse(await next())
      })
      if (order.job !== 'sort') return turn
      const paths = (await readdir(output)).map(file => join(output, file))
      return { ...turn, answer: await checksumOf(paths, createReadStream) }
    },
    async [Symbol.asyncDispose]() {
      child.kill()
      await ended
      await folder.remove()
    },
  }
}
