import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { sleep } from '../../src/base/index.ts'
import { makeTemporaryFolder } from '../../src/base/process/temporary-folder.ts'
import { runningPeers, stopPeers } from '../../src/cli/peer/local-peers.ts'
import { MESH_DIRECTORY, MeshDirectory } from '../../src/node/index.ts'
import { isRunning } from '../../src/node/disk/process-identity.ts'
import { connect, type Mesh } from '../../src/index.ts'

const PROGRAM = fileURLToPath(new URL('../../bin/shoal.js', import.meta.url))
const POLL_MS = 10

/** A local mesh of processes, started by `shoal up` in a temporary directory that is removed on disposal. */
export class DemoMesh implements AsyncDisposable {
  readonly folder: string
  readonly #directory: MeshDirectory
  readonly #attached = new Set<Mesh>()
  /** Leaves the peers running and the directory in place on disposal. */
  keepRunning = false

  private constructor(folder: string) {
    this.folder = folder
    this.#directory = new MeshDirectory(join(folder, MESH_DIRECTORY))
  }

  static prepare(): DemoMesh {
    return new DemoMesh(makeTemporaryFolder('shoal-demo-'))
  }

  /** Runs `shoal up`, which exits once the mesh is ready. */
  async up(peers: number, signal: AbortSignal): Promise<void> {
    await this.#up(['--peers', `${peers}`], signal)
  }

  /** Adds one temporary peer to the running mesh. */
  async addTemporary(signal: AbortSignal): Promise<void> {
    await this.#up(['--temporary', '1'], signal)
  }

  async #up(peers: readonly string[], signal: AbortSignal): Promise<void> {
    const options = [...peers, '--workers', '1', '--dir', this.folder]
    // In its own process group, the child gets Ctrl-C only once, through us.
    const child = spawn(process.execPath, [PROGRAM, 'up', ...options], {
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const stop = (): void => void child.kill('SIGTERM')
    signal.addEventListener('abort', stop, { once: true })
    try {
      const ended = once(child, 'close') as Promise<[number | null]>
      const [, errors, [code]] = await Promise.all([text(child.stdout), text(child.stderr), ended])
      signal.throwIfAborted()
      if (code !== 0) throw new Error(`\`shoal up\` failed with exit code ${code}: ${errors.trim()}`)
    } finally {
      signal.removeEventListener('abort', stop)
    }
  }

  /** Attaches to the named peer, or to the first that answers. */
  async connect(signal: AbortSignal, peer?: string): Promise<Mesh> {
    const { folder } = this
    const mesh = await connect({
      from: folder,
      signal,
      name: 'demo',
      ...(peer === undefined ? {} : { peer }),
    })
    this.#attached.add(mesh)
    return mesh
  }

  /** Sends SIGKILL and waits for the process to exit. @returns its pid */
  async kill(name: string, signal: AbortSignal): Promise<number> {
    const run = (await runningPeers(this.#directory)).find(peer => peer.name === name)
    if (run === undefined) throw new Error(`${name} does not run`)
    process.kill(run.pid, 'SIGKILL')
    while (isRunning(run)) await sleep(POLL_MS, { signal })
    return run.pid
  }

  get keyFile(): string {
    return this.#directory.keyFile
  }

  /** Stops whatever still runs, and removes the folder. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const mesh of this.#attached) await mesh.close()
    if (this.keepRunning) return
    await stopPeers(this.#directory, await runningPeers(this.#directory), { wait: true })
    await rm(this.folder, { recursive: true, force: true, maxRetries: 5 })
  }
}
