import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import { below, hasCode, shuffled, sleep } from '../../../src/base/index.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { shoal } from '../cli/cli-process.ts'
import type { LocalCluster } from '../cluster/local-cluster.ts'
import { tempFolder } from '../temp-folder.ts'
import { waitFor } from '../wait-for.ts'
import type { Round } from './chaos-rounds.ts'

const PROGRESS_MS = 300_000
/** Spreads the kills over the step that follows a line of output. */
const DELAY_MAX_MS = 500

export interface Submission {
  /** The program's folder, which is deleted after submission. */
  folder: string
  file: string
  args: string[]
  env?: Record<string, string>
  /** The number of steps. Each kill follows a random one of them. */
  steps: number
  /** The step that an attempt has reached, from the lines that it has printed. */
  stepOf(lines: string[]): number
}

/**
 * Submits a program, kills its peer and the leader in a random order, and waits until the run has succeeded. Fails if
 * the program writes to stderr, or restarts although its peer is alive.
 * @returns the lines that each attempt has printed
 */
export async function runWithKills(
  cluster: LocalCluster,
  mesh: Mesh,
  submission: Submission,
  { random, took }: Round,
): Promise<string[][]> {
  await using control = await tempFolder('run')
  await writeFile(join(submission.folder, 'entry.ts'), entryFile(submission.file, control.path))
  const run = new WatchedRun(mesh, await submit(cluster, submission), control.path)
  await rm(submission.folder, { recursive: true })

  const first = 1 + below(random, Math.ceil(submission.steps / 2))
  const steps = [first, first + below(random, submission.steps - first + 1)]
  let attempt = 1
  for (const [index, role] of shuffled(random, ['peer', 'leader']).entries()) {
    const step = steps[index]!
    const reached = async (): Promise<number> => submission.stepOf(await run.lines(attempt))
    await run.until(`step ${step} of attempt ${attempt}`, async () => (await reached()) >= step)
    await sleep(below(random, DELAY_MAX_MS))
    const { peer } = (await run.attempts())[attempt - 1]!
    const host = cluster.peers.find(({ id }) => id === peer)!
    const victim = role === 'peer' ? host : await cluster.leader()
    const killedMs = performance.now()
    await victim.kill()
    console.log(`killed the ${role} ${victim.name} after step ${await reached()} on ${host.name}`)
    // Leave a killed leader down for now: the program would finish while the leader restarts.
    if (victim !== host) continue
    attempt++
    const hasQuorum = cluster.running().length > cluster.peers.length / 2
    if (!hasQuorum) await cluster.heal()
    await run.until(`attempt ${attempt}`, async () => (await run.attempts()).length >= attempt)
    took(hasQuorum ? 'the next attempt' : 'the next attempt, quorum lost', performance.now() - killedMs)
    if (index === 0) await cluster.heal()
  }

  await writeFile(join(control.path, 'release'), '')
  await run.until('its end', async () => (await run.listing()).status === 'done')
  const attempts = await run.attempts()
  expect(attempts.map(({ end }) => end?.outcome)).toEqual([...Array(attempt - 1).fill('lost'), 'done'])
  const lines = await Promise.all(attempts.map((_, index) => run.lines(index + 1)))
  const output = await run.output()
  expect(output.filter(({ stream }) => stream !== 'stdout')).toEqual([])
  const lastOutput = output.filter(piece => piece.attempt === attempt).map(({ text }) => text)
  expect(lastOutput.join('')).toBe(`${lines.at(-1)!.join('\n')}\n`)
  return lines
}

/** Removes all files, and cancels the runs that a failed round has left behind. */
export async function resetMesh(cluster: LocalCluster): Promise<void> {
  await cluster.heal()
  await using mesh = await cluster.connect()
  for (const { jobId, status, submitted } of await mesh.jobs()) {
    if (submitted === undefined || status !== 'running') continue
    // A peer that has just restarted may not know yet that the run has ended.
    await mesh.cancelJob(jobId).catch((error: unknown) => {
      if (!hasCode(error, 'JOB_UNKNOWN')) throw error
    })
  }
  for (const { path } of await mesh.fs.glob('/*')) await mesh.fs.rm(path, { recursive: true })
}

/**
 * The source of an entry file that wraps the program. It copies each printed line to a local file, because the mesh
 * stores output with a delay and loses the last lines of a killed attempt. It then waits for a `release` file, so that
 * a fast run cannot end before the second kill.
 */
function entryFile(file: string, control: string): string {
  return `
    import { appendFileSync, existsSync } from 'node:fs'
    import { setTimeout } from 'node:timers/promises'
    import { currentRun } from 'shoal'
    import program from './${file}'

    export default async function (mesh, args) {
      const control = ${JSON.stringify(control)}
      const { log } = console
      console.log = line => {
        appendFileSync(control + '/' + currentRun().attempt, line + '\\n')
        log(line)
      }
      await program(mesh, args)
      while (!existsSync(control + '/release')) await setTimeout(50)
    }`
}

async function submit(cluster: LocalCluster, { folder, args, env = {} }: Submission): Promise<string> {
  const { addresses, dataDirectory } = cluster.running()[0]!
  const variables = Object.keys(env).flatMap(name => ['--env', name])
  const { code, stdout, stderr } = await shoal(['submit', 'entry.ts', ...args, ...variables], {
    cwd: folder,
    env: { ...env, SHOAL_PEER: addresses[0], SHOAL_KEY: join(dataDirectory, 'mesh.key') },
  })
  expect(code, stderr).toBe(0)
  expect(stderr).not.toContain('warning')
  return stdout.trim()
}

class WatchedRun {
  readonly #mesh: Mesh
  readonly #id: string
  readonly #control: string

  constructor(mesh: Mesh, id: string, control: string) {
    this.#mesh = mesh
    this.#id = id
    this.#control = control
  }

  async listing() {
    return (await this.#mesh.jobs()).find(({ jobId }) => jobId === this.#id)!
  }

  async attempts() {
    return (await this.listing()).submitted!.attempts
  }

  async output() {
    return await Array.fromAsync(this.#mesh.runOutput(this.#id))
  }

  /** The lines that the entry file has recorded for an attempt. */
  async lines(attempt: number): Promise<string[]> {
    const text = await readFile(join(this.#control, String(attempt)), 'utf8').catch(() => '')
    return text.split('\n').slice(0, -1)
  }

  /** Waits for the condition. Fails with the run's attempts and output if the run ends first, or on timeout. */
  async until(what: string, condition: () => Promise<boolean>): Promise<void> {
    const hasEnded = async (): Promise<boolean> => (await this.listing()).status !== 'running'
    const waiting = waitFor(what, async () => (await condition()) || (await hasEnded()), PROGRESS_MS)
    if ((await waiting.catch(() => false)) && (await condition())) return
    const details = JSON.stringify([await this.attempts(), await this.output()], undefined, 2)
    throw new Error(`the run did not reach ${what}: ${details}`)
  }
}
