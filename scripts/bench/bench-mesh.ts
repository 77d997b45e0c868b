import { spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { attach, MESH_DIRECTORY, MeshDirectory, type Mesh } from '../../src/node/index.ts'
import type { TaskIsolation } from '../../src/node/control.ts'
import type { LocalPeer } from '../../src/node/disk/mesh-directory.ts'
import { nodeOf } from '../../test/support/releases/own-node.ts'
import { timeMs } from './figures.ts'

/** A version of Shoal: its command and its client. */
export interface Build {
  program: string
  /** Its client in this process. SQL on a release needs a `SqlClient` instead. */
  attach: typeof attach
  /** The environment of its peers. @default that of this process */
  env?: NodeJS.ProcessEnv
}

export const CHECKOUT: Build = {
  program: fileURLToPath(new URL('../../bin/shoal.js', import.meta.url)),
  attach,
}

/** Of Linux, where CPU time is counted in hundredths of a second. */
const TICKS_PER_SECOND = 100

/**
 * A mesh of peers as processes of their own in a temporary directory, started and stopped with the commands that users
 * have, and a client attached to its first peer. `SHOAL_BENCH_PROFILE=DIR` makes the peers write CPU profiles there.
 */
export class BenchMesh implements AsyncDisposable {
  readonly directory: string
  peers: readonly LocalPeer[]
  mesh: Mesh
  /** From typing the command until all agree. */
  readonly formedMs: number
  readonly #local: MeshDirectory
  readonly #up: string[]
  readonly #build: Build

  private constructor(parts: {
    directory: string
    local: MeshDirectory
    up: string[]
    build: Build
    peers: LocalPeer[]
    mesh: Mesh
    formedMs: number
  }) {
    this.directory = parts.directory
    this.#local = parts.local
    this.#up = parts.up
    this.#build = parts.build
    this.peers = parts.peers
    this.mesh = parts.mesh
    this.formedMs = parts.formedMs
  }

  /** @param options.memory Of each peer, as `--memory` takes it. */
  static async start(options: {
    peers: number
    workers: number
    memory?: string
    tasks?: TaskIsolation
    http?: boolean
    postgres?: boolean
    resultCache?: boolean
    build?: Build
    onWarning?: (text: string) => void
  }): Promise<BenchMesh> {
    const directory = mkdtempSync(join(tmpdir(), 'shoal-bench-'))
    running.set(directory, options.build ?? CHECKOUT)
    try {
      const { peers: count, workers, memory, tasks, build = CHECKOUT } = options
      const up = ['up', '--peers', String(count), '--workers', String(workers), '--dir', directory, '--json']
      if (tasks !== undefined) up.push('--tasks', tasks)
      if (memory !== undefined) up.push('--memory', memory)
      if (options.http === false) up.push('--no-http')
      if (options.postgres === true) up.push('--postgres')
      if (options.resultCache === false) up.push('--no-result-cache')
      const formedMs = await timeMs(() => shoal(up, build))
      const local = new MeshDirectory(join(directory, MESH_DIRECTORY))
      const peers = await local.peers()
      const mesh = await build.attach({
        peers: peers.flatMap(({ addresses }) => addresses),
        meshKey: await local.meshKey(),
        name: 'bench',
        ...(options.onWarning && { onWarning: options.onWarning }),
      })
      return new BenchMesh({ directory, local, up, build, peers, mesh, formedMs })
    } catch (error) {
      await stop(directory)
      throw error
    }
  }

  /** The `shoal` command of its build. */
  get program(): string {
    return this.#build.program
  }

  /** Another client, which counts as another program. */
  async attach(): Promise<Mesh> {
    const peers = this.peers.flatMap(({ addresses }) => addresses)
    return await this.#build.attach({ peers, meshKey: await this.meshKey(), name: 'other' })
  }

  /** The peers that run now. */
  async localPeers(): Promise<LocalPeer[]> {
    return await this.#local.peers()
  }

  async meshKey(): Promise<Uint8Array> {
    return await this.#local.meshKey()
  }

  /** Starts the peers that were killed, as a user would. */
  async revive(): Promise<void> {
    await shoal(this.#up, this.#build)
  }

  /** Replaces the peers' processes and the client, so that the next job finds the stored data but nothing warm. */
  async restart(): Promise<void> {
    await this.mesh.close()
    await this.command('down', '--json')
    await this.revive()
    this.peers = await this.localPeers()
    this.mesh = await this.attach()
  }

  /** Runs a `shoal` command against this mesh. @returns its output */
  async command(...args: string[]): Promise<string> {
    return await run([this.program, ...args], process.env, this.directory, nodeOf(this.program))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.mesh.close()
    await stop(this.directory)
  }
}

/** The builds of the meshes that run, by directory. */
const running = new Map<string, Build>()

/** For a benchmark that is interrupted: its peers are processes of their own and would stay. */
export async function stopAll(): Promise<void> {
  await Promise.all(running.keys().map(stop))
}

async function stop(directory: string): Promise<void> {
  const build = running.get(directory)
  running.delete(directory)
  await shoal(['down', '--dir', directory, '--json'], build)
  await rm(directory, { recursive: true, force: true })
}

async function shoal(args: string[], { program, env: base = process.env }: Build = CHECKOUT): Promise<void> {
  const profiles = process.env['SHOAL_BENCH_PROFILE']
  const env =
    profiles === undefined || args[0] !== 'up'
      ? base
      : { ...base, NODE_OPTIONS: `--cpu-prof --cpu-prof-dir=${profiles}` }
  await run([program, ...args], env, undefined, nodeOf(program))
}

/** Runs a Node script to its end and returns what it printed. */
export async function run(
  args: string[],
  env: NodeJS.ProcessEnv = process.env,
  cwd?: string,
  node = process.execPath,
): Promise<string> {
  const child = spawn(node, args, { env, cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  const done = Promise.withResolvers<number | null>()
  child.on('error', done.reject)
  child.on('close', done.resolve)
  let out = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => (out += text))
  const code = await done.promise
  if (code !== 0) throw new Error(`node ${args.join(' ')} ended with ${code}`)
  return out
}

/** What a peer and its workers have together. */
export function withWorkers(pid: number, measure: (pid: number) => number): number {
  return [pid, ...childrenOf(pid)].reduce((sum, each) => sum + measure(each), 0)
}

export function childrenOf(pid: number): number[] {
  return readdirSync('/proc').flatMap(name => {
    if (!/^\d+$/.test(name)) return []
    try {
      const [, parent] = readFileSync(`/proc/${name}/stat`, 'utf8').split(') ').at(-1)!.split(' ')
      return Number(parent) === pid ? [Number(name)] : []
    } catch {
      // It has ended meanwhile.
      return []
    }
  })
}

/** Resident memory of a process, in bytes. */
export function residentBytes(pid: number): number {
  const found = /^VmRSS:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))
  return Number(found![1]) * 1024
}

/** The most that a process has had resident, in bytes. */
export function peakResidentBytes(pid: number): number {
  const found = /^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))
  return Number(found![1]) * 1024
}

/**
 * CPU time that a process has used, in seconds.
 * @param options.withChildren That of processes which it started and which have ended, too.
 */
export function cpuSeconds(pid: number, { withChildren = false } = {}): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const [user, system, childrenUser, childrenSystem] = stat
    .split(') ')
    .at(-1)!
    .split(' ')
    .slice(11)
    .map(Number)
  const ticks = user! + system! + (withChildren ? childrenUser! + childrenSystem! : 0)
  return ticks / TICKS_PER_SECOND
}
