import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { nodeOf } from '../../../test/support/releases/own-node.ts'

/** The processes whose start is measured. `program` is always the `shoal` command of a build. */

const TIMEOUT_MS = 180_000

interface Place {
  cwd?: string
  env?: NodeJS.ProcessEnv
}

/** Starts the only peer of a new mesh, and waits until it serves its web UI, which it loads last. */
export async function startPeer(program: string, place: Place): Promise<AsyncDisposable & { pid: number }> {
  const args = [program, 'peer', '--workers', '1', '--no-mdns', '--log', 'peer.log']
  const peer = spawn(nodeOf(program), args, {
    ...place,
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  })
  const exited = once(peer, 'exit')
  let isReady = false
  for await (const line of createInterface(peer.stdout)) {
    isReady = line.startsWith('web UI:')
    if (isReady) break
  }
  assert(isReady && peer.pid !== undefined, `the peer of ${program} exited before it was ready`)
  return {
    pid: peer.pid,
    async [Symbol.asyncDispose]() {
      peer.kill('SIGTERM')
      await exited
    },
  }
}

/** Runs a program with `createLocal()` and one query. */
export async function runLocalQuery(program: string, place: Place): Promise<void> {
  const body = `await using mesh = shoal.createLocal()
    console.log(String((await mesh.sql('select sum(i) as total from range(10) t(i)').first()).total))`
  assert.equal(await runProgram(program, body, place), '45')
}

/** Runs a job of one task on the mesh of the working directory. */
export async function runOneTask(program: string, place: Place): Promise<void> {
  const body = `await using mesh = await shoal.connect()
    console.log(String(await mesh.range(0, 10, 1, 1).sum()))`
  assert.equal(await runProgram(program, body, place), '45')
}

async function runProgram(program: string, body: string, place: Place): Promise<string> {
  const library = new URL('library.js', pathToFileURL(program))
  const args = ['--input-type=module', '--eval', `import * as shoal from ${JSON.stringify(library)}\n${body}`]
  const { stdout } = await promisify(execFile)(nodeOf(program), args, { ...place, timeout: TIMEOUT_MS })
  return stdout.trim()
}

/** Without the variables that would lead a process to the user's own mesh, or to another compile cache. */
export function cleanEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^SHOAL_|^NODE_COMPILE_CACHE$/.test(name)),
  )
}
