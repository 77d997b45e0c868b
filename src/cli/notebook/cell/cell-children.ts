import { ChildProcess, type IOType } from 'node:child_process'
import { Readable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'
import { orUndefined } from '../../../base/fallbacks.ts'
import { errnoOf, waitForChild, type Command, type SendToGuard } from '../children/blocking-child.ts'
import { HAS_GROUPS, superviseGroup } from '../children/process-group.ts'
import { Cell } from './cell.ts'
import { warnOfMissingInterface } from '../../../base/process/private-interfaces.ts'

type Stream = 'stdout' | 'stderr'

/** What `ChildProcess#spawn` gets. `stdio` has not been checked yet. */
interface AsyncOptions {
  stdio?: unknown
  detached?: boolean
}

/** What Node's binding gets, after all checks. */
interface SyncOptions {
  file: string
  /** With argv0. */
  args: string[]
  envPairs: string[]
  stdio: { type: string; fd?: number; input?: ArrayBufferView }[]
  cwd?: string
  uid?: number
  gid?: number
  detached?: boolean
  timeout?: number
  maxBuffer?: number
  killSignal?: number
  windowsHide?: boolean
  windowsVerbatimArguments?: boolean
}

/**
 * Makes child processes part of the cell that starts them: what they would write to this process's streams goes to the cell, and
 * its interrupt ends them. All of `node:child_process` passes through the two functions that are replaced here.
 */
export function adoptChildren(toGuard: SendToGuard): void {
  const spawn: Function = Reflect.get(ChildProcess.prototype, 'spawn')
  Reflect.set(ChildProcess.prototype, 'spawn', function (this: ChildProcess, options: AsyncOptions): unknown {
    const cell = Cell.current()
    // A detached child is meant to outlive the kernel, and a pipe would not.
    if (cell === undefined || options.detached === true) return spawn.call(this, options)
    return spawnIn(cell, this, options, changed => spawn.call(this, changed))
  })

  const binding = syncBinding()
  const spawnSync = binding?.spawn
  if (binding === undefined || spawnSync === undefined)
    return warnOfMissingInterface('spawn_sync', 'the output of synchronous child processes misses its cell')
  binding.spawn = options => {
    const cell = Cell.current()
    const isOurs =
      cell !== undefined && !options.detached && options.stdio.every(({ type }) => type !== 'wrap')
    return isOurs ? spawnSyncIn(cell, options, toGuard) : spawnSync(options)
  }
}

/** Undefined if Node has withdrawn this deprecated interface. Synchronous children then behave as in any program. */
function syncBinding(): { spawn?: (options: SyncOptions) => unknown } | undefined {
  return orUndefined(() => Reflect.get(process, 'binding')('spawn_sync'))
}

function spawnIn(
  cell: Cell,
  child: ChildProcess,
  options: AsyncOptions,
  spawn: (options: AsyncOptions) => unknown,
): unknown {
  const given = options.stdio === 'inherit' ? ['inherit', 'inherit', 'inherit'] : options.stdio
  const slots: unknown[] = Array.isArray(given) ? given : []
  const streams = slots.map((slot, at) =>
    streamOf(at, slot === 'inherit' ? at : typeof slot === 'number' ? slot : Reflect.get(Object(slot), 'fd')),
  )
  const stdio = Array.isArray(given) ? slots.map((slot, at) => (streams[at] ? 'pipe' : slot)) : given
  const result = spawn({ ...options, stdio, detached: HAS_GROUPS })
  superviseGroup(child, cell.signal)
  for (const [at, name] of streams.entries()) {
    // Node sets up no streams when it is out of descriptors.
    const pipe = child.stdio?.[at]
    if (name === undefined || !(pipe instanceof Readable)) continue
    pipe.setEncoding('utf8').on('data', (text: string) => cell.output.write(name, text))
    // An inherited stream is null. Code that forwards the streams it finds would print everything twice.
    child.stdio[at] = null
    if (at === 1) child.stdout = null
    if (at === 2) child.stderr = null
  }
  return result
}

/** @throws the cell's interrupt, so that the code after a `spawnSync` does not run */
function spawnSyncIn(cell: Cell, options: SyncOptions, toGuard: SendToGuard): unknown {
  const slots = options.stdio.map(({ type, fd }, at) => ({
    stream: streamOf(at, fd),
    decoder: new StringDecoder(),
    chunks: at > 0 && fd === undefined && type !== 'ignore' ? new Array<Uint8Array>() : undefined,
  }))
  // For Node, 0 means no limit.
  let remainingBytes = options.maxBuffer || Infinity
  const { wasInterrupted, error, ...end } = waitForChild(commandOf(options), toGuard, {
    signal: cell.signal,
    onIdle: () => cell.output.flush(),
    onChunk(fd, chunk) {
      const { stream, decoder, chunks } = slots[fd]!
      if (stream !== undefined) cell.output.write(stream, decoder.write(chunk))
      chunks?.push(chunk)
      return chunks === undefined || (remainingBytes -= chunk.length) >= 0
    },
  })
  if (wasInterrupted) {
    cell.interrupt()
    throw cell.signal.reason
  }
  const output = end.pid === 0 ? null : slots.map(({ chunks }) => (chunks ? Buffer.concat(chunks) : null))
  // The child may have exited before the guard thread learned that it exceeded `maxBuffer`.
  const errno = error ?? (remainingBytes < 0 ? errnoOf('ENOBUFS') : undefined)
  return {
    ...(errno === undefined ? {} : { error: errno }),
    status: end.status,
    signal: end.signal,
    output,
    pid: end.pid,
  }
}

function commandOf(options: SyncOptions): Command {
  const { file, args, envPairs, cwd, uid, gid, windowsHide, windowsVerbatimArguments } = options
  const stdio = options.stdio.map(({ type, fd }, at): IOType | number => {
    if (type === 'ignore') return type
    return fd === undefined || streamOf(at, fd) !== undefined ? 'pipe' : fd
  })
  // On Windows a name may begin with '='.
  const env = Object.fromEntries(
    envPairs.map(pair => [pair.slice(0, pair.indexOf('=', 1)), pair.slice(pair.indexOf('=', 1) + 1)]),
  )
  const input = options.stdio[0]?.input
  return {
    file,
    args: args.slice(1),
    options: {
      argv0: args[0],
      cwd,
      env,
      stdio,
      uid,
      gid,
      windowsHide,
      windowsVerbatimArguments,
    },
    inherited: options.stdio.flatMap(({ fd }, at) => (streamOf(at, fd) === undefined ? [] : [at])),
    input: input && new Uint8Array(input.buffer, input.byteOffset, input.byteLength),
    timeoutMs: options.timeout,
    killSignal: options.killSignal,
  }
}

/** The cell stream that replaces a descriptor which the child would inherit in this stdio slot. */
function streamOf(slot: number, fd: unknown): Stream | undefined {
  if (slot === 0) return undefined
  return fd === 1 ? 'stdout' : fd === 2 ? 'stderr' : undefined
}
