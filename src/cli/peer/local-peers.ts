import { spawn } from 'node:child_process'
import { mkdir, open, readFile, stat } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { dirname } from 'node:path'
import { sleep } from '../../base/time/deadline.ts'
import { fromWire, ShoalError, type WireError } from '../../base/errors.ts'
import { rotate } from '../log/log-file.ts'
import { fieldsOf, readableLine } from '../log/log-line.ts'
import { PROGRAM } from '../own-program.ts'
import { flagsOf, renewStartRecord, type StartRecord } from './start-record.ts'
import {
  isRunning,
  lockHolder,
  signalProcess,
  type LocalPeer,
  type MeshDirectory,
  type ProcessRun,
} from '../../node/control.ts'

const POLL_MS = 25
/** The next peer's start waits for this one's to be noticed. */
const POLL_MAX_MS = 100
/** How long a peer may take until it serves. It loads the program, opens its disk and joins. */
const START_TIMEOUT_MS = 30_000
/** How long a peer may take to stop after SIGTERM. It gives itself 20 s. */
const STOP_TIMEOUT_MS = 24_000
/** Size at which a local peer's log is rotated. A quiet peer reaches it in a few weeks. */
const LOG_BYTES_MAX = 16 * 1024 * 1024
/** Last lines of a failed peer's log that the user sees. */
const LOG_TAIL_LINES = 8
/** The timeouts above allow for this many peers per core. */
const PEERS_PER_CORE = 2

export interface RunningPeer extends ProcessRun {
  name: string
}

export interface StartOptions extends StartRecord {
  name: string
  /** How many peers will share the machine. @default those that have data here */
  peers?: number
  /** Not stored, since the mesh remembers it and `shoal weigh` may change it. */
  weight?: number | undefined
  join: readonly string[]
  signal: AbortSignal
}

/** The factor by which timeouts are scaled when this many peers share the machine. */
export function oversubscription(peers: number): number {
  return Math.max(1, Math.ceil(peers / (PEERS_PER_CORE * availableParallelism())))
}

/**
 * Spawns a local peer as a detached process and waits until it serves. Without `listen`, its host label is its name, so
 * that replicas are spread across local peers as they would be across machines.
 * @throws the peer's own error, with the tail of its log, if it exits instead
 */
export async function startPeer(directory: MeshDirectory, options: StartOptions): Promise<LocalPeer> {
  const { name, join, signal } = options
  const record = await renewStartRecord(directory, name, options)
  const slowdown = oversubscription(options.peers ?? (await directory.names()).length)
  const logFile = directory.logFile(name)
  await mkdir(dirname(logFile), { recursive: true, mode: 0o700 })
  // Rotate before the start, so that start-up errors can be read from a known offset.
  const present = await stat(logFile).catch(() => undefined)
  if (present !== undefined && present.size > LOG_BYTES_MAX) rotate(logFile)
  const log = await open(logFile, 'a', 0o600)
  const { size: logStart } = await log.stat()
  const args = ['peer', '--data', directory.dataDirectory(name), '--name', name, '--json']
  args.push('--log', logFile, '--log-size', String(LOG_BYTES_MAX))
  args.push(...join.flatMap(address => ['--join', address]))
  args.push(...flagsOf(record.listen === undefined ? { host: name, ...record } : record))
  if (options.weight !== undefined) args.push('--weight', String(options.weight))
  const child = spawn(process.execPath, [PROGRAM, ...args], {
    cwd: dirname(directory.path),
    // A restart must not change the kind of a peer because of the shell that it is started from.
    env: { ...process.env, SHOAL_TEMPORARY: '' },
    detached: true,
    stdio: ['ignore', log.fd, log.fd],
  })
  const failed = Promise.withResolvers<never>()
  failed.promise.catch(() => {})
  child.on('error', error => failed.reject(error))
  child.on('exit', (code, killedBy) => {
    void failureOf(name, logFile, logStart, killedBy ?? `exit code ${code}`).then(
      failed.reject,
      failed.reject,
    )
  })
  await log.close()
  try {
    const serves = untilRegistered(directory, name, child.pid, { slowdown, signal })
    return await Promise.race([serves, failed.promise])
  } catch (error) {
    child.kill('SIGTERM')
    throw error
  } finally {
    child.removeAllListeners('exit')
    child.unref()
  }
}

async function untilRegistered(
  directory: MeshDirectory,
  name: string,
  pid: number | undefined,
  { slowdown, signal }: { slowdown: number; signal: AbortSignal },
): Promise<LocalPeer> {
  const timeoutMs = slowdown * START_TIMEOUT_MS
  const untilMs = performance.now() + timeoutMs
  for (;;) {
    const found = await directory.peer(name)
    if (found !== undefined && found.pid === pid) return found
    if (performance.now() > untilMs) {
      throw new ShoalError(
        'TIMEOUT',
        { what: `the start of ${name}`, timeoutMs },
        `peer ${name} does not serve after ${timeoutMs / 1000} s; see its log, ${directory.logFile(name)}`,
      )
    }
    await sleep(Math.min(slowdown * POLL_MS, POLL_MAX_MS), { signal })
  }
}

/** The peer's own error when its log holds one, with the last lines of the log. */
async function failureOf(name: string, logFile: string, logStart: number, how: string): Promise<ShoalError> {
  const text = (await readFile(logFile)).subarray(logStart).toString()
  const lines = text.split('\n').filter(line => line !== '')
  const error = lines.map(wireErrorIn).findLast(found => found !== undefined)
  const tail = lines
    .filter(line => wireErrorIn(line) === undefined)
    .slice(-LOG_TAIL_LINES)
    .map(line => `  ${readableLine(line)}`)
    .join('\n')
  const end = tail === '' ? '' : `\nthe end of its log (${logFile}):\n${tail}`
  if (error === undefined) {
    const reason = `peer ${name} exited at its start (${how})`
    return new ShoalError('INTERNAL', { reason: '' }, `${reason}${end}`)
  }
  const { code, details } = fromWire(error)
  return new ShoalError(code, details, `peer ${name} did not start: ${error.message}${end}`)
}

/** The error with which a peer's log ends, if any. */
export async function exitReason(directory: MeshDirectory, name: string): Promise<WireError | undefined> {
  const log = (await readFile(directory.logFile(name), 'utf8').catch(() => '')).trimEnd()
  return wireErrorIn(log.slice(log.lastIndexOf('\n') + 1))
}

function wireErrorIn(line: string): WireError | undefined {
  const { error } = fieldsOf(line)
  const known = typeof error === 'object' && error !== null && 'code' in error && 'message' in error
  return known && !line.includes('"level"') ? (error as WireError) : undefined
}

/** Local peers whose process is running, whether or not they serve yet. */
export async function runningPeers(directory: MeshDirectory): Promise<RunningPeer[]> {
  const found: RunningPeer[] = []
  for (const name of await directory.names()) {
    const run = await lockHolder(directory.dataDirectory(name))
    if (run !== undefined) found.push({ name, ...run })
  }
  return found
}

/**
 * Asks peers to stop, and waits. A peer that does not stop in time gets SIGKILL, which only makes its next start slower.
 * Temporary peers drain first only if `noticeMs` allows them time for it.
 * @returns the names of the killed peers
 */
export async function stopPeers(
  directory: MeshDirectory,
  peers: readonly RunningPeer[],
  options: {
    wait: boolean
    kill?: boolean
    noticeMs?: number | undefined
    onStopped?: (left: number) => void
  },
): Promise<string[]> {
  for (const peer of options.kill === true ? [] : peers) {
    const skipsDrain =
      options.noticeMs === undefined && (await directory.peer(peer.name))?.noticeMs !== undefined
    signalProcess(peer, skipsDrain ? 'SIGINT' : 'SIGTERM', directory.path)
  }
  if (!options.wait && options.kill !== true) return []
  const timeoutMs = (options.noticeMs ?? 0) + STOP_TIMEOUT_MS
  let untilMs = performance.now() + (options.kill === true ? 0 : timeoutMs)
  const killed: string[] = []
  for (let left = [...peers]; left.length > 0;) {
    const before = left.length
    left = left.filter(isRunning)
    // Many peers that stop together share the processors, so the time counts from the last one that did.
    if (left.length < before && options.kill !== true) untilMs = performance.now() + timeoutMs
    options.onStopped?.(left.length)
    if (left.length === 0) break
    if (performance.now() > untilMs && killed.length === 0) {
      for (const peer of left) {
        signalProcess(peer, 'SIGKILL', directory.path)
        killed.push(peer.name)
      }
    }
    await sleep(POLL_MS)
  }
  // Killed peers could not remove their files themselves.
  for (const { name } of peers) await directory.unregister(name)
  return killed
}
