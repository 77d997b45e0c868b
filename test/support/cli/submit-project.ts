import { join } from 'node:path'
import type { Mesh } from '../../../src/index.ts'
import { PackageFolder } from '../closure/package-folder.ts'
import type { LocalCluster } from '../cluster/local-cluster.ts'
import { waitFor } from '../wait-for.ts'
import { shoal, type CommandResult } from './cli-process.ts'

/** A user's folder, from which programs are submitted to a cluster that runs elsewhere. */
export class SubmitProject extends PackageFolder {
  readonly #cluster: LocalCluster

  constructor(cluster: LocalCluster, files: Readonly<Record<string, string>>) {
    super()
    this.#cluster = cluster
    for (const [path, text] of Object.entries(files)) this.write(path, text)
  }

  async shoal(args: string[], more: Record<string, string> = {}, input?: string): Promise<CommandResult> {
    const peer = this.#cluster.running()[0]!
    const { XDG_CACHE_HOME } = process.env
    const env = {
      SHOAL_PEER: peer.addresses[0],
      SHOAL_KEY: join(peer.dataDirectory, 'mesh.key'),
      XDG_CACHE_HOME,
    }
    return await shoal(args, { cwd: this.directory, env: { ...env, ...more }, ...(input && { input }) })
  }

  /** Runs `shoal submit`. @returns the id of the run */
  async submit(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.shoal(['submit', ...args])
    if (code !== 0) throw new Error(stderr)
    return stdout.trim()
  }
}

export async function runOf(mesh: Mesh, id: string) {
  const run = (await mesh.jobs()).find(({ jobId }) => jobId === id)!
  return { ...run, ...run.submitted! }
}

export async function endOf(mesh: Mesh, id: string) {
  await waitFor(`the end of ${id}`, async () => (await runOf(mesh, id)).status !== 'running', 120_000)
  return await runOf(mesh, id)
}

/** Waits until the run has printed the pattern. */
export async function printed(mesh: Mesh, id: string, pattern: RegExp): Promise<RegExpExecArray> {
  const search = async () => {
    const pieces = await Array.fromAsync(mesh.runOutput(id))
    return pattern.exec(pieces.map(({ text }) => text).join('')) ?? undefined
  }
  return await waitFor(`${pattern} from ${id}`, search, 120_000)
}

export function isRunning(pid: number | string): boolean {
  try {
    return process.kill(Number(pid), 0)
  } catch {
    return false
  }
}
