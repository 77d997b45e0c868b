import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { orUndefined } from '../../../src/base/fallbacks.ts'
import { sleep } from '../../../src/base/index.ts'
import { unlessMissing } from '../../../src/node/files/tree.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { BenchMesh, peakResidentBytes } from '../bench-mesh.ts'

const WORK_TIMEOUT_MS = 300_000
const POLL_MS = 1_000
const MEMORY_SAMPLE_MS = 50

/** A mesh whose inputs all have one scale, so that commands which look at the whole mesh grow too. */
export class Lab implements AsyncDisposable {
  readonly bench: BenchMesh
  readonly scale: number
  /** What lasts as long as the mesh. */
  readonly resources: AsyncDisposableStack = new AsyncDisposableStack()
  /** What ends with the current run of a case. */
  round: AsyncDisposableStack = new AsyncDisposableStack()
  /** The peak memory of the latest command. */
  commandBytes = 0
  #names = 0

  private constructor(bench: BenchMesh, scale: number) {
    this.bench = this.resources.use(bench)
    this.scale = scale
  }

  static async start(peers: number, workers: number, scale: number): Promise<Lab> {
    const bench = await BenchMesh.start({ peers, workers, resultCache: false, onWarning: () => {} })
    // Otherwise the first case that runs a job would pay for the start of the workers.
    await bench.mesh
      .range(0, 10_000, 1, 2 * peers * workers)
      .map(id => ({ id }))
      .toDF()
      .count()
    return new Lab(bench, scale)
  }

  get mesh(): Mesh {
    return this.bench.mesh
  }

  get fs(): Mesh['fs'] {
    return this.bench.mesh.fs
  }

  /** An unused name, for a table, checkpoint or path. */
  name(): string {
    return `n${this.#names++}`
  }

  /** An unused path in the mesh, which is deleted after this round. */
  path(): string {
    const path = `/${this.name()}`
    this.round.defer(async () => {
      await unlessMissing(this.fs.rm(path, { recursive: true, skipTrash: true }))
    })
    return path
  }

  /** An unused local path, which is deleted after this round. */
  local(): string {
    const path = join(this.bench.directory, this.name())
    this.round.defer(() => rm(path, { recursive: true, force: true }))
    return path
  }

  /** A new local folder that lasts as long as the mesh. */
  async folder(): Promise<string> {
    const path = join(this.bench.directory, this.name())
    await mkdir(path)
    return path
  }

  async until(isReached: () => Promise<boolean>): Promise<void> {
    const signal = AbortSignal.timeout(WORK_TIMEOUT_MS)
    do await sleep(POLL_MS, { signal })
    while (!(await isReached()))
  }

  /** Runs a command, and discards what it prints. */
  async shoal(...args: string[]): Promise<void> {
    await this.shoalWithInput('', ...args)
  }

  async shoalWithInput(input: string, ...args: string[]): Promise<void> {
    const child = spawn(process.execPath, [this.bench.program, ...args], {
      cwd: this.bench.directory,
      env: { ...process.env, SHOAL_HISTORY: join(this.bench.directory, 'history') },
      stdio: ['pipe', 'ignore', 'pipe'],
      timeout: WORK_TIMEOUT_MS,
    })
    child.stdin.end(input)
    using _sampler = setInterval(() => {
      this.commandBytes = orUndefined(() => peakResidentBytes(child.pid ?? 0)) ?? this.commandBytes
    }, MEMORY_SAMPLE_MS)
    const [errors] = await Promise.all([text(child.stderr), once(child, 'close')])
    assert(child.exitCode === 0, `it ended with ${child.exitCode ?? child.signalCode}: ${errors.slice(-500)}`)
  }

  /** Sends a request such as `GET /metrics` to the first peer. */
  async request(line: string, body?: string | Uint8Array<ArrayBuffer>, accept = '*/*'): Promise<Response> {
    const [method = '', path = ''] = line.split(' ')
    const reply = await fetch(new URL(path, this.bench.peers[0]?.http), {
      method,
      headers: { authorization: `Bearer ${accessToken(await this.bench.meshKey())}`, accept },
      signal: AbortSignal.timeout(WORK_TIMEOUT_MS),
      ...(body !== undefined && { body }),
    })
    if (!reply.ok) assert.fail(`status ${reply.status}: ${await reply.text()}`)
    return reply
  }

  /** Sends a request, and discards the response's body. */
  async http(...request: Parameters<Lab['request']>): Promise<void> {
    const { body } = await this.request(...request)
    if (body !== null) await drain(body)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resources.disposeAsync()
  }
}

export async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}
