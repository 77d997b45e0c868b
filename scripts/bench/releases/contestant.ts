import { fork } from 'node:child_process'
import { once } from 'node:events'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { nodeOf } from '../../../test/support/releases/own-node.ts'
import { BenchMesh, type Build } from '../bench-mesh.ts'
import { JOB_TIMEOUT_MS, treeSeconds, type Cost } from '../peers/engine.ts'
import type { Request } from './client-main.ts'
import { inputIn, type InputName } from './inputs.ts'
import { cleanEnvironment } from './started-processes.ts'

/** The peers and the client of one build. The client is a process, so that builds share neither a heap nor a DuckDB. */
export interface Contestant extends AsyncDisposable {
  store(input: InputName): Promise<void>
  ask(request: Request): Promise<Cost & { answer: unknown }>
}

/** @param inputs The local folder of the inputs. */
export async function startContestant(name: string, build: Build, inputs: string): Promise<Contestant> {
  await using stack = new AsyncDisposableStack()
  // In the user's compile cache, only the checkout's modules would be warm.
  const env = { ...cleanEnvironment(), XDG_CACHE_HOME: join(inputs, 'caches', name) }
  const bench = stack.use(
    await BenchMesh.start({ peers: 3, workers: 1, memory: '1gb', http: false, build: { ...build, env } }),
  )
  const client = fork(join(import.meta.dirname, 'client-main.ts'), [build.program, inputs], {
    execPath: nodeOf(build.program),
    cwd: bench.directory,
    env,
    serialization: 'advanced',
  })
  stack.defer(() => void client.kill('SIGKILL'))
  const exit = new AbortController()
  client.once('exit', () => exit.abort(new Error('its client exited')))
  const reply = async (what: string): Promise<unknown> => {
    const signal = AbortSignal.any([exit.signal, AbortSignal.timeout(JOB_TIMEOUT_MS)])
    const [[answer]] = await once(client, 'message', { signal }).catch((cause: unknown) => {
      throw new Error(`${what} failed in ${name}`, { cause })
    })
    return answer
  }
  await reply('the warm-up')
  const pids = [client.pid!, ...bench.peers.map(({ pid }) => pid)]
  const spent = (): number => pids.reduce((sum, pid) => sum + treeSeconds(pid), 0)
  const stored = new Set<InputName>()
  return Object.assign(stack.move(), {
    async store(input: InputName) {
      if (stored.has(input)) return
      const path = await inputIn(inputs, input)
      if (statSync(path).isDirectory()) await bench.mesh.fs.uploadTree(path, `/${input}`)
      else await bench.mesh.fs.upload(path, `/${input}`)
      stored.add(input)
    },
    async ask(request: Request) {
      const before = spent()
      const startMs = performance.now()
      client.send(request)
      const answer = await reply(request.name)
      const wallSeconds = (performance.now() - startMs) / 1_000
      return { answer, wallSeconds, processorSeconds: spent() - before }
    },
  })
}
