import { flushCompileCache, syncBuiltinESMExports } from 'node:module'
import v8 from 'node:v8'
import { main } from '../../../src/cli/main.ts'
import type { CommandResponse, CommandRequest } from './warm-shoal.ts'

/** Runs commands one at a time in this process, each with its own output, exit code and working directory. */

/** Commands never remove their listeners for these events. */
const LEFT_BEHIND = ['uncaughtException', 'warning', 'SIGINT', 'SIGTERM']

// Ignore the garbage collector flags that `fs put` sets. Changed flags would make V8 reject the compile cache for all
// modules that later commands import.
const { setFlagsFromString } = v8
v8.setFlagsFromString = flag => {
  if (!flag.includes('semi-space')) setFlagsFromString(flag)
}
syncBuiltinESMExports()

let said: { stdout: Buffer[]; stderr: Buffer[] } = { stdout: [], stderr: [] }
let onExit: (code: number) => void = () => {}

for (const name of ['stdout', 'stderr'] as const) {
  process[name].write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    said[name].push(Buffer.from(chunk as string))
    for (const callback of rest) if (typeof callback === 'function') callback()
    return true
  }
}

// A finished command calls exit() without a code when its connections are slow to close. Here they may stay open.
process.exit = ((code?: number): void => {
  if (code !== undefined) onExit(code)
}) as typeof process.exit

async function answer({ seq, args, cwd }: CommandRequest): Promise<CommandResponse> {
  said = { stdout: [], stderr: [] }
  process.exitCode = undefined
  process.chdir(cwd)
  const exited = Promise.withResolvers<number>()
  onExit = exited.resolve
  const code = await Promise.race([exited.promise, main(args).then(() => Number(process.exitCode ?? 0))])
  for (const event of LEFT_BEHIND) process.removeAllListeners(event)
  for (const stream of [process.stdout, process.stderr]) stream.removeAllListeners('error')
  const [stdout, stderr] = [said.stdout, said.stderr].map(chunks => Buffer.concat(chunks).toString('base64'))
  // This process is killed, so Node would never write the cache.
  flushCompileCache()
  return { seq, code, stdout: stdout!, stderr: stderr! }
}

let last: Promise<void> = Promise.resolve()
process.on('message', (question: CommandRequest) => {
  last = last.then(async () => void process.send!(await answer(question)))
})
process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'))
